"""Images that are damaged or deleted, and members that leave with the last good copy."""

import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from findings import assert_finding
from test_attachments import begin, send
from test_damage import failure

from cluster import NODES, PROGRAMS, Cluster, until
from test_history import metric, parley

pytestmark = pytest.mark.long


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[Cluster]:
    with Cluster(tmp_path) as cluster:
        yield cluster


def directory(nodes: Cluster, node: int) -> Path:
    return Path(nodes.settings.get("SHARED_DIR") or nodes.directory / f"node{node}/images")


def file(nodes: Cluster, node: int, image: str) -> Path:
    return directory(nodes, node) / f".{image}.image"


def upload(nodes: Cluster, token: str = "", room: str = "") -> str:
    """Returns the ID of an image that all nodes have."""
    image = begin(nodes, token or nodes.access, room)[1].rpartition("/")[2]
    until(lambda: all(list(directory(nodes, n).glob(f"{image}_*")) for n in NODES), "the files")
    until(lambda: not nodes.call("GET", "/cluster")["missing_images"], "all holders")
    return image


def damage(nodes: Cluster, image: str, *members: int) -> None:
    for node in members:
        file(nodes, node, image).write_bytes(b"jello")


def is_intact(nodes: Cluster, image: str, *members: int) -> bool:
    files = [file(nodes, node, image) for node in members]
    return all(each.exists() and each.read_bytes() == b"hello" for each in files)


def test_verifying_repairs_an_image_and_tells_the_operator(nodes: Cluster) -> None:
    image = upload(nodes)
    damage(nodes, image, 1, 2)
    assert b"node2: 1 images, 0 damaged" in parley(nodes, "blocks", "verify")
    assert is_intact(nodes, image, *NODES)
    assert [metric(nodes, node, "image_repairs_total") for node in NODES] == [1, 1, 0]
    log = (nodes.directory / "node2.log").read_text()
    assert "the file of an image is damaged" in log and image in log


def test_a_deleted_directory_and_deleted_names_return_without_a_read(nodes: Cluster) -> None:
    images = [upload(nodes) for _ in range(3)]
    shutil.rmtree(directory(nodes, 2))
    for name in directory(nodes, 3).glob("*.png"):
        name.unlink()
    until(lambda: metric(nodes, 2, "image_repairs_total") == 3, "the repairs")
    assert all(is_intact(nodes, image, 2) for image in images)
    until(lambda: all(len(list(directory(nodes, n).glob("*_*"))) == 3 for n in NODES), "the names")


def test_a_lost_image_is_named_and_needs_its_own_option(tmp_path: Path) -> None:
    with Cluster(tmp_path, ACCESS="closed") as nodes:
        room = nodes.call("POST", "/rooms", {"room_name": "tea", "creator_id": "ann"})["room_id"]
        image = upload(nodes, nodes.token("--user", "ann", "--write", "*"), room)
        damage(nodes, image, *NODES)
        named = f"image {image} (a.png) of parley/ann in room tea ({room})"
        assert f"{named}: unrecoverable" in failure(nodes, "blocks", "verify")
        status, reply = nodes.request_once("GET", f"/images/{image}")
        assert (status, reply["limit"]) == (503, "damaged_data")
        findings = failure(nodes, "doctor")
        assert named in findings and "images missing" not in findings
        assert_finding(nodes, "unrecoverable_images", "critical")

        operator, nodes.access = nodes.access, nodes.token("--read", "node*:")
        listed = failure(nodes, "blocks", "list", "--json")
        assert image in listed and not any(word in listed for word in ("ann", "a.png", room))
        nodes.access = operator

        assert "--accept-image-loss" in failure(nodes, "blocks", "give-up", "--accept-loss")
        assert metric(nodes, 1, "unrecoverable_images") == 1
        parley(nodes, "blocks", "give-up", "--accept-image-loss")
        assert send(nodes, operator, "GET", f"/images/{image}")[0] == 404


def test_a_backup_names_a_lost_image_before_it_downloads_any(
    nodes: Cluster, tmp_path: Path
) -> None:
    image = upload(nodes)
    damage(nodes, image, *NODES)
    assert "1 unrecoverable" in failure(nodes, "blocks", "verify")
    said = failure(nodes, "backup", str(tmp_path / "backup"))
    assert f"image {image} (a.png) is lost" in said and "give-up --accept-image-loss" in said
    parley(nodes, "blocks", "give-up", "--accept-image-loss")
    parley(nodes, "backup", tmp_path / "backup")


def test_lost_images_are_given_up_many_at_a_time(nodes: Cluster) -> None:
    images = [begin(nodes, "")[1].rpartition("/")[2] for _ in range(110)]
    until(lambda: not nodes.call("GET", "/cluster")["missing_images"], "all holders")
    for node in NODES:
        nodes.stop(node)
    for image in images:
        for node in NODES:
            file(nodes, node, image).write_bytes(b"jello")
    nodes.start(*NODES)
    nodes.call("POST", "/blocks/verify", node=1)
    until(lambda: metric(nodes, 1, "unrecoverable_images") == 110, "the loss to be found")

    def give_up_three() -> bool:
        path = "/blocks/give-up-image?image=" + ",".join(sorted(images)[:3])
        nodes.request_once("POST", path, node=1)
        return bool(nodes.call("GET", "/blocks", node=1)["stored_images"] == 107)

    until(give_up_three, "three images to go")
    parley(nodes, "blocks", "give-up", "--accept-image-loss", "--timeout", "60s")
    assert nodes.call("GET", "/blocks", node=1)["stored_images"] == 0


def test_the_address_of_a_removed_server_fails_no_command(nodes: Cluster) -> None:
    nodes.stop(3)
    assert "node1: 0 blocks" in failure(nodes, "blocks", "list")
    parley(nodes, "cluster", "remove", "node3", "--accept-loss", "--timeout", "60s")
    for action in ["list", "verify", "give-up"]:
        parley(nodes, "blocks", action)


def test_an_original_in_one_directory_repairs_all_nodes(nodes: Cluster) -> None:
    image = upload(nodes)
    for node in NODES:
        for name in list(directory(nodes, node).glob(f"*{image}*")):
            name.unlink()
    assert "1 unrecoverable" in failure(nodes, "blocks", "verify")
    file(nodes, 2, image).write_bytes(b"hello")
    parley(nodes, "blocks", "verify")
    assert is_intact(nodes, image, *NODES)


def test_the_readable_files_are_enough_to_repair_the_hidden_ones(nodes: Cluster) -> None:
    image = upload(nodes)
    for node in NODES:
        nodes.stop(node)
        file(nodes, node, image).unlink()
    nodes.start(*NODES)
    until(lambda: is_intact(nodes, image, *NODES), "the repairs")


def test_a_removal_over_http_saves_the_last_good_copy(nodes: Cluster) -> None:
    image = upload(nodes)
    damage(nodes, image, 1, 2)
    nodes.call("DELETE", "/members/node3")
    until(lambda: "was removed" in (nodes.directory / "node3.log").read_text(), "the exit")
    assert is_intact(nodes, image, 1, 2)


def test_a_member_that_is_down_keeps_its_last_copy_until_the_loss_is_accepted(
    nodes: Cluster,
) -> None:
    image = upload(nodes)
    nodes.kill(3)
    damage(nodes, image, 1, 2)
    assert "node3 may have a copy" in failure(nodes, "blocks", "verify")
    assert "upgrade node3" in assert_finding(nodes, "unavailable_images", "critical")
    refusal = failure(nodes, "cluster", "remove", "node3", "--if-needed")
    assert image in refusal and "--accept-loss" in refusal
    status, reply = nodes.request("DELETE", "/members/node3")
    assert (status, reply["limit"]) == (409, "last_copy")

    shutil.rmtree(nodes.directory / "node3")
    nodes.start(3, wait=False)
    assert "cluster replace node3" in assert_finding(nodes, "member_joining", "warning")
    command = [str(PROGRAMS / "parley"), "cluster", "replace", "node3", "--timeout", "60s"]
    replaced = subprocess.run(command, env=nodes.environment, capture_output=True, text=True)
    assert replaced.returncode == 0 and "remove node3 --accept-loss" in replaced.stderr
    assert "cluster remove node3" in assert_finding(nodes, "member_retiring", "warning")
    parley(nodes, "cluster", "remove", "node3", "--accept-loss", "--if-needed")
    view = nodes.call("GET", "/cluster", node=nodes.leader())
    assert (view["members"], view["learners"]) == (["node1", "node2", "node3.2"], [])
    until(lambda: metric(nodes, 1, "unrecoverable_images"), "the loss to be final")


def test_a_shared_directory_counts_as_one_copy_but_a_copy_of_it_does_not(tmp_path: Path) -> None:
    shared = str(tmp_path / "shared")
    with Cluster(tmp_path, SHARED_DIR=shared) as nodes:

        def sharers(node: int) -> list[str]:
            return list(nodes.call("GET", "/blocks", node=node)["shares_images_with"])

        image = upload(nodes)
        until(lambda: all(len(sharers(node)) == 2 for node in NODES), "the marks")
        nodes.kill(3)
        shutil.copytree(shared, tmp_path / "copy")
        damage(nodes, image, 1)
        assert f"{image} (a.png): unrecoverable" in failure(nodes, "blocks", "verify")

        nodes.settings["SHARED_DIR"] = str(tmp_path / "copy")
        nodes.start(3)
        until(lambda: sharers(1) + sharers(2) == ["node2", "node1"], "the news of the new boot")
        parley(nodes, "blocks", "verify")
        assert sharers(3) == []
        assert (Path(shared) / f".{image}.image").read_bytes() == b"hello"
