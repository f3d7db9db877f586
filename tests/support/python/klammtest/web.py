"""HTTP calls to servers on this machine. They ignore the environment's proxy."""

import contextlib
import http.client
import urllib.request

DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def read_url(url, body=None, method=None, **headers):
    """Returns the text of a response. A body, given as text, makes it a POST. An error status raises an OSError."""
    request = urllib.request.Request(url, body and body.encode(), headers, method=method)
    with DIRECT.open(request, timeout=120) as response:
        return response.read().decode()


def http_request(address, method, path, body, headers):
    """Returns (status, text, headers) for any status. It sends no Content-Type of its own."""
    with contextlib.closing(http.client.HTTPConnection(address, timeout=120)) as connection:
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        return response.status, response.read().decode(), response.headers
