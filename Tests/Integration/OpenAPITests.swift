import Glibc
import Testing

extension Live {
    @Suite("OpenAPI description")
    struct OpenAPITests {
        private static let tools = package + "/.tools/bin/"
        private static let validator = tools + "openapi-spec-validator"

        /// Sends requests, and validates them and their responses against the description.
        private static let exchanges = #"""
            import http.client, json, sys, urllib.parse
            import jsonschema, yaml

            api = yaml.safe_load(open(sys.argv[1]))
            assert api["components"]["securitySchemes"]["bearer"]["scheme"] == "bearer"
            assert {"bearer": []} in api["security"] and api["paths"]["/ready"]["get"]["security"] == []
            calls = {call["operationId"]: (method.upper(), path, call)
                     for path, methods in api["paths"].items() for method, call in methods.items()}

            def fits(value, content):
                schema = {**next(iter(content.values()))["schema"], "components": api["components"]}
                return jsonschema.Draft202012Validator(schema).is_valid(value)

            names = {"sequence_number": "1"}

            def ask(name, body=None, **query):
                method, path, call = calls[name]
                for parameter in call.get("parameters", []):
                    if parameter["in"] == "path":
                        path = path.replace("{%s}" % parameter["name"], names.get(parameter["name"], "a"))
                    elif parameter["name"] in query:
                        jsonschema.validate(query[parameter["name"]], parameter["schema"])
                connection = http.client.HTTPConnection("127.0.0.1", int(sys.argv[2]))
                connection.request(method, path + "?" + urllib.parse.urlencode(query),
                                   None if body is None else json.dumps(body))
                response = connection.getresponse()
                if body is not None:
                    assert fits(body, call["requestBody"]["content"]) == (response.status != 400), (name, body)
                answer = json.load(response)
                form = call["responses"][str(response.status)]
                if "$ref" in form:
                    form = api["components"]["responses"][form["$ref"].split("/")[-1]]
                assert fits(answer, form["content"]), (name, answer)
                return answer

            for name in ["register.set", "cache.set", "queue.ack", "batch"]:
                ask(name, {})
            ask("register.set", {"value": "red"}), ask("register.get")
            for data in [7, None, ["a"], {"b": 1}]:
                ask("cache.set", {"data": data}, ttl=60.5), ask("cache.get")
                ask("queue.send", {"other": data}, priority=9, attempts=2)
            ask("cache.delete"), ask("cache.get")
            token = ask("lock.acquire", ttl=60, lock_type="exclusive")["token"]
            ask("lock.acquire"), ask("lock.renew", token=token), ask("lock.release", token=token)
            ask("queue.ack", {"receipt": ask("queue.take", wait=0.5)["receipt"]})
            ask("queue.receive", ack="auto"), ask("queue.receive", max=5)
            ask("cache.increment", by=-2, ttl=60), ask("cache.increment")
            ask("queue.send", {}, group="g", keep=60, time_limit=60, backoff=0.5)
            ask("queue.nack", {"receipt": ask("queue.receive")["receipt"], "error": "e"}), ask("queue.jobs")
            ask("queue.configure", {"rate": None}), ask("queue.configure", {"per": 0.5}), ask("queue.settings")
            ask("queue.schedule", {"data": {}, "every": 1e6}), ask("queue.schedules")
            ask("queue.schedule", {"data": {}, "cron": "@daily"}), ask("queue.unschedule")
            ask("queue.source", {"rooms": "", "events": ["edited"], "backoff": 0.5}), ask("queue.sources")
            ask("queue.getSource"), ask("queue.deleteSource"), ask("queue.source", {})
            for _ in range(2):
                ask("queue.send", {}, key="a", replace=True, delay=4e7), ask("queue.jobByKey")
            ask("queue.cancelByKey"), ask("queue.cancelByKey")
            ask("batch", {"operations": [{"method": "POST", "path": "/cache/a", "body": {"data": 1}}]})
            ask("bulk", {"operations": [{"method": "GET", "path": "/cache/a"}]})
            ask("room.create", {}), ask("room.get")
            names["room"] = ask("room.create", {"room_name": "r", "creator_id": "a", "private": True})["room_id"]
            ask("room.addUser"), ask("room.users"), ask("room.members"), ask("room.list", username="a")
            ask("room.publish", {"username": "a", "content": "x", "data": [1]}), ask("room.get", username="a")
            ask("room.edit", {"data": None}), ask("room.history", after=0, limit=5), ask("room.deleteMessage")
            ask("room.markRead", {"username": "a", "sequence_number": 1})
            ask("room.signal", {"username": "a", "name": "n"}), ask("user.signal", {"username": "a", "name": "n"})
            ask("room.addUser", role="reader"), ask("room.users"), ask("room.message"), ask("room.changes", revision=0)
            ask("room.close"), ask("room.get", username="a"), ask("user.inbox", prefix="r"), ask("room.reopen")
            ask("room.removeUser"), ask("room.delete")
            ask("access.revoke", issued_before="now"), ask("access.list")
            """#

        @Test(
            "/openapi.yaml passes a public validator, and real requests and responses conform to it",
            .enabled(if: access(validator, X_OK) == 0, "`make test` installs the validator")
        )
        func isValid() throws {
            let cluster = try Cluster(1)
            let file = cluster.directory.path + "/openapi.yaml"
            let answer = try HTTPAnswer.get(cluster.nodes[0].ports.http, "/openapi.yaml")
            try write(answer.body, to: file)
            let validation = try runToEnd(Self.validator, [file], within: 120)
            try #require(validation.end == .exited(0), "\(validation.text)")
            let arguments = ["-c", Self.exchanges, file, "\(cluster.nodes[0].ports.http)"]
            let (end, output) = try runToEnd(Self.tools + "python", arguments, within: 120)
            #expect(end == .exited(0), "\(output)")
        }
    }
}
