"""A Django site that counts words with Celery. docs/building/Django.md explains how to run it."""
