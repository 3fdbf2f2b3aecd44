"""The saved error of an HTTP client works with its usual handler, and holds no cookie or credential."""

import asyncio
import socket
import threading
import urllib.error
import urllib.request
from http.server import BaseHTTPRequestHandler, HTTPServer

import aiohttp
import httpx
import pytest
import requests

from rota import Rota, current_job
from rota.codec.steps.errors import decode_error, encode_error, restore_error, save_error
from rota.model.control import Halt
from rota.testing import Clock, drain_through

HEADERS = {"Authorization": "Bearer hush1", "Cookie": "id=hush2", "X-Partner": "hush3"}


class Busy(BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        body = b"<html>" if "html" in self.path else b'{"error": {"code": "slow_down"}}'
        self.send_response(429)
        for header in {"Retry-After": 30, "Set-Cookie": "id=hush4", "X-Grant": "hush5", "Content-Length": len(body)}.items():
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@pytest.fixture(scope="module")
def url():
    with HTTPServer(("127.0.0.1", 0), Busy) as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        yield f"http://ann:hush6@127.0.0.1:{server.server_port}/pay?key=hush7"
        server.shutdown()


def with_httpx(url):
    httpx.post(url, headers=HEADERS, content="password=hush8", trust_env=False).raise_for_status()


def with_requests(url):
    requests.post(url, headers=HEADERS, data="password=hush8", timeout=10).raise_for_status()


def with_urllib(url):
    try:
        urllib.request.urlopen(urllib.request.Request(url.replace("ann:hush6@", ""), b"password=hush8", HEADERS))
    except urllib.error.HTTPError as error:
        error.close()  # it holds the connection
        raise


def with_aiohttp(url):
    async def post():
        async with aiohttp.ClientSession(headers=HEADERS, raise_for_status=True) as session:
            await session.post(url.replace("ann:hush6@", ""), data="password=hush8")

    asyncio.run(post())


class SdkError(Exception):
    """Holds a response like the errors of openai and anthropic, and quotes its cause."""


def with_sdk(url):
    try:
        with_httpx(url)
    except httpx.HTTPStatusError as cause:
        error = SdkError(f"failed: {cause!r}")
        error.request, error.response = cause.request, cause.response
        raise error from None


def raised(client, url):
    with pytest.raises(Exception) as caught:  # noqa: PT011
        client(url)
    return caught.value


def replayed(error):
    for _ in range(2):  # as when it leaves an inner step, and the outer one saves it
        saved = encode_error(save_error(error))
        assert b"hush" not in saved
        error = restore_error(decode_error(saved), "pay")
    return error


def read_response(error):
    response = error.response
    return response.status_code, response.headers, bool(response), response.text, response.content, response.json()


HANDLERS = {
    with_httpx: lambda error: (*read_response(error), error.response.is_client_error, error.request.url.path),
    with_requests: lambda error: (*read_response(error), error.response.ok, error.response.reason, error.request.method),
    with_urllib: lambda error: (error.code, error.headers, error.reason, error.status, error.info()["Missing"]),
    with_aiohttp: lambda error: (error.status, error.headers, error.message, error.request_info.url.host),
    with_sdk: read_response,
}


@pytest.mark.parametrize("client", HANDLERS)
def test_a_handler_reads_the_same_values_from_a_replayed_error(client, url):
    def read(error):
        status, headers, *rest = HANDLERS[client](error)
        found = headers["retry-after"], headers.get("Retry-After"), headers.get("Missing", 1), "set-cookie" in headers
        return status, found, list(headers), rest

    error = raised(client, url)
    again = replayed(error)
    assert read(again) == read(error)
    assert str(again) == str(error).replace("ann:hush6", "***").replace("key=hush7", "***")
    with pytest.raises(Halt, match=r"(?i)saved without .*\['set-cookie'\]"):
        HANDLERS[client](again)[1]["Set-Cookie"].split("=")


@pytest.mark.parametrize("client", [with_httpx, with_requests, with_aiohttp])
def test_an_error_without_a_response_holds_no_credentials(client):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        error = raised(client, f"http://ann:hush6@127.0.0.1:{closed.getsockname()[1]}/pay?key=hush7")
    assert str(replayed(error)) == str(error).replace("key=hush7", "***")


@pytest.mark.parametrize("client", [with_httpx, with_requests])
def test_a_url_without_its_query_can_only_be_printed(client, url):
    again = replayed(raised(client, url))
    assert f"{again.request.url}".endswith("/pay?***")
    with pytest.raises(Halt, match=r"request\.url"):
        assert again.request.url != url


@pytest.mark.parametrize("client", [with_httpx, with_requests])
def test_a_replayed_body_that_is_not_json_raises_the_same_error(client, url):
    with pytest.raises(ValueError, match="Expecting value"):
        replayed(raised(client, url.replace("pay", "html"))).response.json()


def test_saving_does_not_read_a_streamed_body(url):
    with requests.post(url, data="x", stream=True, timeout=10) as response:
        again = replayed(requests.HTTPError(response=response))
        assert response.raw.read().startswith(b'{"error"')
    with pytest.raises(Halt, match=r"response\.text"):
        again.response.text.strip()


def test_headers_in_a_plain_dict_lose_only_their_credentials():
    error = SdkError()
    kept = {"retry-after": "30", "x-amz-bucket-region": "eu-west-1", "x-ratelimit-remaining-tokens": "0"}
    error.response = {"ResponseMetadata": {"HTTPHeaders": kept | {"set-cookie": "hush", "x-amz-security-token": "hush"}}}
    headers = replayed(error).response["ResponseMetadata"]["HTTPHeaders"]
    assert {name: headers[name] for name in kept} == kept


def test_a_job_sleeps_for_as_long_as_the_response_asks(url):
    with Rota("memory://", clock=Clock()) as app:

        @app.task(keep_result=True)
        def pay() -> str:
            try:
                current_job().step("pay", with_httpx, url)
            except httpx.HTTPStatusError as error:
                current_job().sleep("back off", int(error.response.headers["Retry-After"]))
                return error.response.json()["error"]["code"]
            return "paid"

        job = pay.enqueue()
        drain_through(app, 29)
        assert not job.refresh().status.final
        drain_through(app, 1)
        assert job.result() == "slow_down"
