"""The steps of test-kubernetes. Each but the last leaves three ready nodes under load."""

import json
import logging
import os
import re
import ssl
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from kube_load import Load
from kube_shell import attempt, block, get, page, refused, run, secret, until, unused_blocks
from kube_upgrades import check_releases

from parley import Parley

UPGRADE = "helm upgrade parley deployment/helm --reset-then-reuse-values"
ROLLOUT = "kubectl rollout status statefulset/parley"
ONE_MACHINE = "antiAffinity=preferred"


def pods() -> list[Any]:
    return list(get("pods --selector app.kubernetes.io/component=node")["items"])


def processes() -> set[str]:
    return {pod["status"]["containerStatuses"][0]["containerID"] for pod in pods()}


def cluster(load: Load) -> Any:
    header = f"'Authorization: Bearer {load.token}'"
    # A Service follows its pods' readiness with a delay, and --retry alone gives up if it cannot
    # connect. Where no connection may fail, `Load.during` checks that.
    curl = "curl -fsS -m 5 --retry 5 --retry-all-errors"
    return json.loads(run(f"{curl} -H {header} {load.name}:8000/cluster"))


def wait_for_members(load: Load, count: int = 3) -> None:
    def readiness() -> list[str]:
        conditions = [each for pod in pods() for each in pod["status"].get("conditions", [])]
        return [each["status"] for each in conditions if each["type"] == "Ready"]

    until(lambda: readiness() == ["True"] * count, f"{count} ready pods")
    load.jobs.wait_for_success()
    assert len(cluster(load)["members"]) == count


def install_on_one_machine() -> str:
    return run(block("install").replace("--wait", f"--wait --set {ONE_MACHINE}"))


def install() -> Load:
    run("helm lint --strict deployment/helm")
    notes = install_on_one_machine()
    for command in re.findall(r"kubectl .* exec .*", notes):
        run(command)
    page("connect")
    status = "curl -so /dev/null -m 5 -w '%{http_code}' parley:8000/cluster"
    until(lambda: attempt(status).returncode == 0, "the Service")
    assert run(status) == "401"
    return Load("parley", secret("shop", "PARLEY_ACCESS"))


def console(load: Load) -> None:
    sign, forward = block("console").splitlines()
    process = subprocess.Popen(forward.split(), stdout=subprocess.DEVNULL)
    until(lambda: attempt("curl -f localhost:8000").returncode == 0, "the console")
    run(f"curl -f -H 'Authorization: Bearer {run(sign)}' localhost:8000/cluster")
    process.terminate()
    process.wait()


def values(load: Load) -> None:
    for value, reason in {
        "replicaCount=5": "replicaCount",
        "replicas=1": "parley-2 is still a member",
        "settings.PORT=80": "the chart sets",
        "settings.stateLimit=1G": "STATE_LIMIT",
        "settings.BIND=::": "the port 7000",
        "settings.ACCESS=null": "Set settings.ACCESS",
        "tls.required=true": "needs tls.secret",
        "restore.claim=backups": "needs replicas=1",
        "monitoring.enabled=true": "Set monitoring.tokenSecret",
        "monitoring.enabled=true,monitoring.tokenSecret=a,monitoring.alerts=a.yml": "--set-file",
    }.items():
        refused(f"{UPGRADE} --set {value}", reason)
    apply = "kubectl apply --dry-run=server -f -"
    refused(f"helm template parley deployment/helm -s templates/key.yaml | {apply}", "immutable")
    other = "helm template shop deployment/helm -f Tests/Integration/Python/kubernetes/values.yaml"
    run(f"{other} | {apply} --warnings-as-errors")
    text = run(other)
    assert '"2592000"' in text and ":20260301" in text
    assert "runAsUser" not in text and "ROOM_LIMIT" not in text


def add_operator() -> None:
    run("kubectl apply -f Tests/Integration/Python/kubernetes/operator.yaml")
    run("kubectl wait --for condition=Established crd --all")


def remove(release: str) -> None:
    selector = f"--selector app.kubernetes.io/instance={release}"
    run(f"helm uninstall {release}")
    until(lambda: not get(f"pods {selector}")["items"], "its pods to end")
    run(f"kubectl delete pvc {selector}")


def releases(load: Load) -> None:
    add_operator()
    check_releases()
    remove("idle")


def placement(load: Load) -> None:
    """By default, this one machine takes only one node of a release."""
    run("helm install apart deployment/helm")

    def schedules() -> list[str]:
        items = get("pods --selector app.kubernetes.io/instance=apart")["items"]
        conditions = [each for pod in items for each in pod["status"].get("conditions", [])]
        return [each.get("message", "") for each in conditions if each["type"] == "PodScheduled"]

    until(lambda: sum("anti-affinity" in each for each in schedules()) == 2, "two pods to wait")
    remove("apart")


def roll(load: Load, what: str, script: str) -> None:
    # The hardest case: the others are ready through the leader, which is restarted last.
    run("kubectl exec parley-1 -- parley cluster transfer node1")
    before = processes()
    with load.during(what):
        run(script)
        wait_for_members(load)
    assert not before & processes()


def rollouts(load: Load) -> None:
    key = secret("parley-key", "CLUSTER_KEY")
    roll(load, "a new setting", block("update"))
    assert run("kubectl exec parley-1 -- sh -c 'echo $STATE_LIMIT'") == "256M"
    roll(load, "a new image", f"{UPGRADE} --set image.tag=next; {ROLLOUT}")
    assert secret("parley-key", "CLUSTER_KEY") == key


def set_dns_cache(seconds: int) -> None:
    """Also empties the cache."""
    reloads = "grep -c 'Reloading complete' /var/log/coredns.log || true"
    before = run(reloads)
    run(rf"sed -Ei 's/(ttl|cache) [0-9]+/\1 {seconds}/' ~/Corefile; kill -USR1 $(<~/coredns.pid)")
    until(lambda: run(reloads) != before, "CoreDNS to reload")


def quick(load: Load) -> None:
    """Without the pause, the nodes must find each other while DNS has their old addresses."""
    run(f"{UPGRADE} --set minReadySeconds=0")
    # On a busy machine, a cache of 30 seconds would expire before the last restart.
    set_dns_cache(120)
    run("getent ahostsv4 parley-{1,2,3}.parley-members.default.svc.cluster.local")
    roll(load, "no pause", f"kubectl rollout restart statefulset/parley; {ROLLOUT}")
    set_dns_cache(30)
    run(f"{UPGRADE} --set minReadySeconds=10")


def rollback(load: Load) -> None:
    before = processes()
    with load.during("a bad setting"):
        run(f"{UPGRADE} --set settings.STATE_LIMIT=plenty")
        until(lambda: "plenty" in attempt("kubectl logs parley-3").stdout, "the node's refusal")
        run(f"{UPGRADE} --set settings.STATE_LIMIT=1G --dry-run=server")
        page("rollback")
        wait_for_members(load)
    assert len(before & processes()) == 2


def deletions(load: Load) -> None:
    leader = cluster(load)["leader"].removeprefix("node")[0]
    with load.during("the leader's pod"):
        run(f"kubectl delete pod parley-{leader}")
        wait_for_members(load)
    with load.during("all pods", may_fail=True):
        run("kubectl delete pod parley-{1,2,3} --now")
        wait_for_members(load)


def volume(load: Load) -> None:
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "parley-3"}}
    path = "/api/v1/namespaces/default/pods/parley-3/eviction?dryRun=All"
    evict = f"kubectl create --raw '{path}' -f - <<<'{json.dumps(eviction)}'"
    with load.during("a lost volume"):
        page("lose")
        refused(f"{UPGRADE} --set settings.LOG_LEVEL=debug", "Not ready: parley-2")
        refused(evict, "disruption budget")
        page("replace")
        run(f"{block('replace').strip()} --if-needed")
        wait_for_members(load)
    assert "node2.2" in cluster(load)["members"]
    until(lambda: attempt(evict).returncode == 0, "the budget to allow an eviction")


def scale(load: Load) -> None:
    before = processes()
    # The second time, the new members are called node4.2 and node5.2.
    for _ in range(2):
        with load.during("3 to 5"):
            assert "cluster add parley-5" in page("grow")
            wait_for_members(load, 5)
        # A removed node exits before the Service has dropped it.
        with load.during("5 to 3", may_refuse=True):
            page("shrink")
            wait_for_members(load)
    assert processes() == before


def issue() -> None:
    run(
        "openssl req -x509 -newkey rsa:2048 -nodes -days 90 -keyout tls.key -out tls.crt"
        " -subj /CN=parley -addext subjectAltName=DNS:parley.default.svc,"
        "DNS:shop-parley-members.default.svc.cluster.local; cp tls.crt ca.crt"
    )
    page("certificate")


def certificate(load: Load) -> None:
    def is_served() -> bool:
        served = {ssl.get_server_certificate((pod["status"]["podIP"], 8000)) for pod in pods()}
        return served == {Path("tls.crt").read_text()}

    issue()
    roll(load, "enabling TLS", block("tls"))
    assert is_served()
    before = processes()
    with load.during("a renewal"):
        issue()
        until(is_served, "the new certificate")
    with Parley("https://parley.default.svc:8000", token=load.token, ca="tls.crt") as client:
        load.verify(client, *load.acknowledged())
    assert processes() == before


def strict(load: Load) -> None:
    """A second release, which has a certificate from the start, and so requires TLS."""
    issue()
    page("backups")
    options = f"{ONE_MACHINE},tls.secret=parley-tls,backup.claim=backups"
    run(f"helm install shop deployment/helm --set {options} --wait")
    command = "kubectl exec shop-parley-1 -- "
    doctor = f"{command} parley doctor"
    until(lambda: attempt(doctor).returncode == 0, "the doctor to succeed")
    run(f"{command} parley chat --user ann --room tea --create")
    plain = "PARLEY_HTTP_NODES=http://shop-parley:8000 parley cache get key"
    refused(f"{command} sh -c '{plain}'", "only over TLS")
    run(block("backup").replace("parley-backup", "shop-parley-backup"))
    run("helm uninstall shop")
    run("kubectl delete pvc data-shop-parley-{1,2,3}")


def monitoring(load: Load) -> None:
    add_operator()
    page("monitor")
    monitor = get("podmonitor/parley")["spec"]
    [endpoint] = monitor["podMetricsEndpoints"]
    credentials = endpoint["authorization"]["credentials"]
    header = f"'Authorization: Bearer {secret(credentials['name'], credentials['key'])}'"
    for pod in pods():
        assert monitor["selector"]["matchLabels"].items() <= pod["metadata"]["labels"].items()
        ports = {each["name"]: each for each in pod["spec"]["containers"][0]["ports"]}
        url = f"{pod['status']['podIP']}:{ports[endpoint['port']]['containerPort']}/metrics"
        assert "parley_ready" in run(f"curl -f -H {header} -H 'Accept: text/plain' {url}")
    rules = get("prometheusrule/parley")["spec"]
    Path("Tests/Integration/Python/kubernetes/rules.json").write_text(json.dumps(rules))
    run("promtool test rules Tests/Integration/Python/kubernetes/alerts.test.yml")


def reinstall(load: Load) -> None:
    with load.during("a reinstallation", may_fail=True):
        page("uninstall")
        assert pods() == []
        restoring = "--set replicas=1,restore.claim=backups"
        refused(f"helm install parley deployment/helm {restoring}", "needs a new volume")
        install_on_one_machine()
        wait_for_members(load)


def restore(load: Load) -> None:
    page("backups")
    with load.during("the first backup"):
        page("backup")
    name = get("pvc/backups")["spec"]["volumeName"]
    directory = Path(get(f"pv/{name}")["spec"]["local"]["path"]) / "parley"
    expired, kept = directory / "1Z.backup", directory / "2000Z.backup"
    run(f"touch -d '721 hours ago' {expired}; touch -d '719 hours ago' {kept}")
    saved = load.acknowledged()
    with load.during("the second backup"):
        page("backup")
    assert kept.exists() and not expired.exists()
    load.stop()

    run("helm install typo deployment/helm --set replicas=1,restore.claim=backups,restore.path=a")
    logs = "kubectl logs typo-parley-1 -c restore"
    until(lambda: f"parley/{kept.name}" in attempt(logs).stdout, "the list of backups")
    run(block("abandon").replace("parley-new-1", "typo-parley-1").replace("parley-new", "typo"))

    page("restore")
    restored = Load("parley-new", load.token)
    with restored.during("a restart after the restore", may_fail=True):
        run("kubectl delete pod parley-new-1")
        wait_for_members(restored, 1)
    # Calls may fail during the restart, which would hide a crash.
    assert get("pod/parley-new-1")["status"]["containerStatuses"][0]["restartCount"] == 0
    # The only node restarts first.
    with restored.during("1 to 3", may_fail=True):
        page("regrow")
        wait_for_members(restored)
    load.verify(restored.client, *saved)
    restored.stop()
    page("purge")
    claims = {claim["metadata"]["name"] for claim in get("pvc")["items"]}
    assert claims == {"backups", *(f"data-parley-new-{number}" for number in (1, 2, 3))}
    refused("helm upgrade parley-new deployment/helm --reset-values", "parley-new-key is missing")


STEPS = [console, values, releases, placement, rollouts, quick, rollback, deletions, volume]
STEPS += [scale, reinstall, certificate, strict, monitoring, restore]


def main() -> None:
    names = [step.__name__ for step in STEPS]
    wanted = os.environ["STEPS"].replace(",", " ").split() or names
    if not set(wanted) <= set(names):
        sys.exit(f"STEPS may contain: {' '.join(names)}")
    os.environ["IMAGE"] = "localhost/parley"
    logging.basicConfig(filename="/var/log/library.log", format="%(asctime)s %(message)s")
    try:
        load = install()
        for step in STEPS:
            if step.__name__ in wanted:
                print(f"== {time.strftime('%T')} {step.__name__}")
                step(load)
    finally:
        attempt("kubectl get pods,pvc,events -o wide >/var/log/objects.log")
        # Finalizers and container states explain a deletion that hangs.
        attempt("kubectl get statefulsets,pods,pvc,endpointslices -o yaml >/var/log/objects.yaml")
    assert wanted != names or not unused_blocks, f"no step runs the commands {unused_blocks}"
    print("make test-kubernetes: passed")


if __name__ == "__main__":
    main()
