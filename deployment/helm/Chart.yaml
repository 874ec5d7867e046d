apiVersion: v2
name: parley
description: Chat, locks, queues, a cache and images on a replicated log
version: 1.3.0
appVersion: 1.3.0
# The first version that enables the sleep action of preStop by default.
kubeVersion: ">=1.30.0-0"
