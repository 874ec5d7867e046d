"""A Django site that counts words with Celery. docs/building/Celery.md explains how to run it."""
