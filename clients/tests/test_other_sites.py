"""What pages of other sites get from open nodes, in Chromium. All names lead to 127.0.0.1."""

import http.server
import json
import subprocess
import threading
from collections.abc import Iterator

import pytest
from browsers import launch
from console import png
from playwright.sync_api import Browser, Page, expect

from cluster import Cluster
from parley import Parley

pytestmark = pytest.mark.long

#: Tries every way to use the node at `url`, and returns those that work.
TRY_ALL = """async ({ url, image }) => {
  const loads = (source, event) => new Promise((resolve) => {
    source.addEventListener(event, () => resolve(true));
    source.addEventListener("error", () => resolve(false));
  });
  const fetches = (path, options) => fetch(url + path, options).then((r) => r.ok, () => false);
  const show = (referrerPolicy) => loads(
    Object.assign(new Image(), { referrerPolicy, src: `${url}/images/${image}` }), "load");
  const results = {
    read: await fetches("/images"),
    preflight: await fetches("/queue/none", { method: "DELETE" }),
    chat: await loads(new WebSocket(url.replace("http", "ws")), "open"),
    image: await show("origin"),
  };
  // A page cannot read this response, so the test looks for the value.
  await fetches("/cache/written", { method: "POST", mode: "no-cors", body: '{"data": 1}' });
  return Object.keys(results).filter((way) => results[way]);
}"""
ALL = {"read", "preflight", "chat", "image", "write"}


class Blank(http.server.BaseHTTPRequestHandler):
    """An empty page. Under /sandboxed, its origin is `null`, and it sends no `Referer`."""

    def do_GET(self) -> None:
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        if self.path == "/sandboxed":
            self.send_header("Content-Security-Policy", "sandbox allow-scripts")
        self.end_headers()


@pytest.fixture(scope="module")
def site_port() -> Iterator[int]:
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Blank) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server.server_port
        server.shutdown()


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory, site_port: int) -> Iterator[Cluster]:
    allowed = f"http://app.test:{site_port}, proxy.test"
    with Cluster(tmp_path_factory.mktemp("nodes"), ALLOWED_ORIGINS=allowed) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def image(nodes: Cluster) -> str:
    with Parley(nodes.urls) as parley:
        return parley.upload(png("navy"))


@pytest.fixture(scope="module")
def chromium(image: str) -> Iterator[Browser]:
    with launch("--host-resolver-rules=MAP *.test 127.0.0.1", "--no-proxy-server") as browser:
        yield browser


@pytest.fixture
def page(chromium: Browser) -> Iterator[Page]:
    with chromium.new_context() as context:
        yield context.new_page()


def working_ways(page: Page, nodes: Cluster, image: str, host: str) -> set[str]:
    nodes.request("DELETE", "/cache/written")
    ways = set(page.evaluate(TRY_ALL, {"url": f"http://{host}:{nodes.port(1)}", "image": image}))
    return ways | ({"write"} if nodes.request("GET", "/cache/written")[0] == 200 else set())


@pytest.mark.parametrize(
    ("site", "host", "expected"),
    [
        ("localhost:{}/", "127.0.0.1", ALL),
        ("app.test:{}/", "127.0.0.1", ALL),
        ("app.test:{}/", "proxy.test", ALL),
        ("news.test:{}/", "127.0.0.1", set()),
        # Without TLS or loopback, the browser sends no Sec-Fetch-Site.
        ("news.test:{}/", "proxy.test", set()),
        ("news.test:{}/sandboxed", "127.0.0.1", set()),
    ],
)
def test_only_allowed_pages_use_an_open_node(
    page: Page, nodes: Cluster, image: str, site_port: int, site: str, host: str, expected: set[str]
) -> None:
    page.goto(f"http://{site.format(site_port)}")
    assert working_ways(page, nodes, image, host) == expected


def test_a_site_that_points_its_name_at_the_node_gets_nothing(
    page: Page, nodes: Cluster, image: str
) -> None:
    # The node's refusal serves as the page: it has the origin that the site would have.
    response = page.goto(f"http://news.test:{nodes.port(1)}/")
    assert response is not None
    assert "news.test is one of its names, add it to ALLOWED_ORIGINS" in response.text()
    assert working_ways(page, nodes, image, "news.test") == set()


def test_a_link_on_another_site_opens_the_console_under_a_listed_name(
    page: Page, nodes: Cluster, site_port: int
) -> None:
    page.goto(f"http://news.test:{site_port}/")
    page.set_content(f'<a href="http://proxy.test:{nodes.port(1)}/#/images">console</a>')
    page.get_by_role("link").click()
    expect(page.locator(".preview img")).to_have_count(1)


def test_the_fetch_of_node_js_works_under_any_name(nodes: Cluster) -> None:
    script = """
        import dns from "node:dns";
        const lookup = dns.lookup;
        dns.lookup = (_, ...rest) => lookup("127.0.0.1", ...rest);
        console.log(await (await fetch(process.argv[1])).text());
    """
    url = f"http://any.test:{nodes.port(1)}/cluster"
    output = subprocess.check_output(["node", "--input-type=module", "-e", script, url], timeout=60)
    assert json.loads(output)["node"] == "node1"
