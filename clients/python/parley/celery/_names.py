"""The names of transport options. Any other name is refused, because it is probably a mistake.

The options of Redis and RabbitMQ are known too, so that an application can move with its settings.
"""

from collections.abc import Iterable

from .._arguments import suggestion

#: The arguments of kombu's `retry_over_time` and `ensure`.
RETRY_POLICY = {
    *("max_retries", "interval_start", "interval_step", "interval_max", "timeout"),
    *("errback", "callback", "on_revive", "retry_errors"),
}
#: kombu applies these itself, or they ask for what Parley always does.
APPLIED_ANYWAY = (RETRY_POLICY - {"timeout"}) | {"connect_retries_timeout", "confirm_publish"}
BROKER = APPLIED_ANYWAY | {
    *("lease", "attempts", "redis_priorities", "queue_order_strategy", "timeout"),
    *("socket_timeout", "socket_connect_timeout", "read_timeout", "write_timeout"),
    *("priority_steps", "deadletter_queue"),
}
BACKEND = {"timeout", "socket_timeout", "retry_policy", "global_keyprefix", "result_chord_ordered"}
#: Without the prefix `ssl_`.
TLS = {
    *("ca_certs", "ca_path", "ca_data", "cert_reqs", "check_hostname", "ciphers", "min_version"),
    *("certfile", "keyfile", "password"),
}

_KOMBU = """body_encoding polling_interval connect_timeout heartbeat login_method
    virtual_host failover_strategy"""
_REDIS = """ack_emulation additional_connection_errors client_name credential_provider db
    decode_responses ssl
    fanout_patterns fanout_prefix global_keyprefix health_check_interval master_name max_connections
    min_other_sentinels protocol reauth_check_interval retry_on_timeout retry_policy
    sentinel_fanout_compat sentinel_kwargs sep socket_keepalive socket_keepalive_options
    unacked_index_key unacked_key unacked_mutex_expire unacked_mutex_key unacked_restore_interval
    unacked_restore_limit unacked_restore_throttle visibility_timeout"""
_RABBITMQ = """authentication channel_max client_properties frame_handler frame_max frame_writer
    locale login_response on_blocked on_open on_tune_ok on_unblocked socket_settings"""
_OTHER_TLS = """context do_handshake_on_connect exclude_verify_flags include_verify_flags
    ocsp_context ocsp_expected_cert server_hostname server_side suppress_ragged_eofs validate_ocsp
    validate_ocsp_stapled version"""

TLS_OPTIONS = {prefix + name for name in [*TLS, *_OTHER_TLS.split()] for prefix in ("", "ssl_")}
#: One dictionary or URL often serves both the broker and the backend.
OPTIONS = BROKER | BACKEND | {*f"{_KOMBU} {_REDIS} {_RABBITMQ}".split()}
OPTIONS |= {name for name in TLS_OPTIONS if name.startswith("ssl_")}


def refuse_unknown(names: Iterable[str], known: set[str], place: str) -> None:
    for name in names:
        if name not in known:
            raise ValueError(f"The option {name!r} {place} is unknown.{suggestion(name, known)}")
