"""What a release gets by default, and what it keeps when it is upgraded.

These releases ask for a storage class that does not exist, so their pods never start.
"""

from typing import Any

from kube_shell import get, refused, run

#: scripts/release/test-kubernetes unpacks the chart of the previous release here.
EARLIER_CHART = "earlier/deployment/helm"
CHART = "deployment/helm"
LIMITS = {"HISTORY_COUNT": "0", "HISTORY_BYTES": "0", "ROOM_LIMIT": "0"}
COMMON = (
    "storage.className=none,backup.claim=none,monitoring.enabled=true,monitoring.tokenSecret=none"
)


def variables(pod: Any) -> dict[str, str]:
    return {each["name"]: each.get("value") for each in pod["containers"][0]["env"]}


def summary() -> dict[str, object]:
    """Also checks that the nodes, the backups and Prometheus agree about TLS."""
    pod = get("statefulset/idle-parley")["spec"]["template"]["spec"]
    job = get("cronjob/idle-parley-backup")["spec"]["jobTemplate"]["spec"]["template"]["spec"]
    [endpoint] = get("podmonitor/idle-parley")["spec"]["podMetricsEndpoints"]
    node = variables(pod)
    scheme = "https" if node.get("TLS_REQUIRED") == "1" else "http"
    assert endpoint.get("scheme", "http") == scheme
    assert all(variables(each)["PARLEY_HTTP_NODES"].startswith(f"{scheme}:") for each in (pod, job))
    rules = pod["affinity"]["podAntiAffinity"]
    settings = {name: node[name] for name in ["ACCESS", "TLS_REQUIRED", *LIMITS] if name in node}
    return {"apart": "requiredDuringSchedulingIgnoredDuringExecution" in rules, **settings}


def install(chart: str, values: str) -> dict[str, object]:
    run("helm uninstall idle --ignore-not-found")
    run(f"helm install idle {chart} --set {COMMON},{values}")
    return summary()


def upgrade(options: str) -> dict[str, object]:
    run(f"helm upgrade idle {CHART} {options}")
    return summary()


def check_new_release() -> None:
    closed = {"apart": True, "ACCESS": "closed"}
    assert install(CHART, "replicas=3") == closed
    change = "--reset-then-reuse-values --set"
    assert upgrade(f"{change} tls.secret=none") == closed | {"TLS_REQUIRED": "1"}
    assert upgrade(f"{change} image.tag=next") == closed | {"TLS_REQUIRED": "1"}
    assert upgrade(f"{change} settings.ACCESS=open") == closed | {"ACCESS": "open"}
    assert upgrade(f"{change} settings.ACCESS=closed") == closed | {"TLS_REQUIRED": "1"}
    assert upgrade(f"{change} tls.required=false") == closed | {"TLS_REQUIRED": "0"}
    run("kubectl create secret generic public --from-literal tls.crt=a --from-literal tls.key=b")
    refused(f"helm upgrade idle {CHART} {change} tls.secret=public,tls.required=true", "ca.crt")


def check_earlier_release() -> None:
    shared = {"apart": False, "ACCESS": "closed", **LIMITS}
    for values, expected in {
        "settings.ACCESS=open": shared | {"ACCESS": "open"},
        "tls.secret=none": shared | {"TLS_REQUIRED": "0"},
        "antiAffinity=required,tls.secret=none,tls.required=true,settings.ROOM_LIMIT=7": shared
        | {"apart": True, "TLS_REQUIRED": "1", "ROOM_LIMIT": "7"},
    }.items():
        for reuse in ["--reuse-values", "--reset-then-reuse-values", f"--set {COMMON},{values}"]:
            install(EARLIER_CHART, values)
            # The second upgrade finds what the first has left.
            for tag in ["next", "last"]:
                found = upgrade(f"{reuse} --set image.tag={tag}")
                assert found == expected, (values, reuse, found)

    install(EARLIER_CHART, "tls.secret=none")
    values = "antiAffinity=required,tls.required=true,settings.ROOM_LIMIT=null"
    found = upgrade(f"--reset-then-reuse-values --set {values}")
    assert found["apart"] and found["TLS_REQUIRED"] == "1" and "ROOM_LIMIT" not in found, found


def check_releases() -> None:
    check_new_release()
    check_earlier_release()
