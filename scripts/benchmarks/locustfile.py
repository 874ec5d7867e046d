"""Exercises the routes of the HTTP API. Run by `make load-test`.

A request succeeds if its status is one that a correct client must expect: a queue may be empty,
and a lock may be held by another client.
"""

import random

from locust import FastHttpUser, between, task


class Client(FastHttpUser):
    wait_time = between(0.01, 0.05)

    def call(self, method, path, good, name=None, **options):
        """Sends a request; any status not in `good` is a failure."""
        with self.client.request(
            method, path, name=f"{method} {name or path}", catch_response=True, **options
        ) as answer:
            if answer.status_code in good:
                answer.success()
            else:
                answer.failure(f"{answer.status_code}: {answer.text}")
            return answer

    @task(5)
    def cache(self):
        key = f"/cache/item:{random.randrange(1000)}"
        self.call("GET", key, (200, 404), "/cache/{key}")
        if random.random() < 0.3:
            self.call("POST", key, (200,), "/cache/{key}", json={"data": random.random()})
        if random.random() < 0.05:
            self.call("DELETE", key, (200, 404), "/cache/{key}")
            self.call(
                "POST", key.replace("/cache", "/cache/invalidate"), (200,), "/cache/invalidate"
            )

    @task(3)
    def queue(self):
        queue = f"/queue/q{random.randrange(10)}"
        self.call("POST", queue, (200,), "/queue/{name}", json={"job": random.random()})
        answer = self.call("GET", queue, (200, 404), "/queue/{name}")
        if answer.status_code == 200:
            receipt = {"receipt": answer.json()["receipt"]}
            self.call("POST", queue + "/extend", (200, 409), "/queue/{name}/extend", json=receipt)
            end = random.choice(["ack", "ack", "ack", "nack"])
            self.call("POST", f"{queue}/{end}", (200, 409), f"/queue/{{name}}/{end}", json=receipt)
        if random.random() < 0.1:
            self.call("GET", queue + "/stats", (200,), "/queue/{name}/stats")
            self.call("GET", queue + "/dead", (200,), "/queue/{name}/dead")
            self.call("POST", queue + "/dead/requeue", (200,), "/queue/{name}/dead/requeue")
            self.call("DELETE", queue + "/dead", (200,), "/queue/{name}/dead")
            self.call("GET", "/queues", (200,))

    @task(3)
    def lock(self):
        lock = f"/lock/l{random.randrange(20)}"
        answer = self.call("POST", lock + "?ttl=5&wait=0.2", (200, 423), "/lock/{name}")
        self.call("GET", lock, (200,), "/lock/{name}")
        if answer.status_code == 200:
            token = answer.json()["token"]
            self.call("PUT", f"{lock}?token={token}", (200, 409), "/lock/{name}")
            self.call("DELETE", f"{lock}?token={token}", (200, 409), "/lock/{name}")
        if random.random() < 0.1:
            self.call("GET", "/locks", (200,))

    @task(1)
    def batch(self):
        operations = [
            {"method": "POST", "path": f"/cache/pair:{side}", "body": {"data": random.random()}}
            for side in ("left", "right")
        ]
        self.call("POST", "/batch", (200,), json={"operations": operations})

    @task(1)
    def status(self):
        for path in ("/metrics", "/health", "/ready", "/cluster", "/", "/openapi.yaml", "/cache"):
            self.call("GET", path, (200,))
