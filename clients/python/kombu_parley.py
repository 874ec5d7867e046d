"""Lets kombu resolve `parley://` in a program that has not imported `parley.celery`.

kombu has no entry point for transports, so this module is loaded through the one for serializers.
That happens in every program that uses kombu, which is why it does not import the library.
"""

from kombu.transport import TRANSPORT_ALIASES

TRANSPORT_ALIASES.update(dict.fromkeys(["parley", "parleys"], "parley.celery:Transport"))

#: Without an encoder and a decoder, it cannot be selected, and accepts no message.
NO_SERIALIZER = (None, None, "application/x-parley")
