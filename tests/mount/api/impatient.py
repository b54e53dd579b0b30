"""impatient.py hang_up|repeat PORT - clients that do not wait for their answer."""
import http.client
import json
import os
import socket
import sys

CASE, PORT = sys.argv[1:]
PATIENCE = 30 * int(os.environ.get("COORDFS_SLOW", "1"))


def send(path, fields, flags=0):
    body = json.dumps(fields)
    node = socket.create_connection(("127.0.0.1", int(PORT)), 2 * PATIENCE)
    request = f"POST {path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n{body}"
    node.sendall(request.encode(), flags)
    return node


def answer_of(node):
    with node, http.client.HTTPResponse(node) as answer:
        answer.begin()
        return json.load(answer)


def ask(path, **fields):
    answer = answer_of(send(path, fields))
    assert "error" not in answer, (path, fields, answer)
    return answer


def abandon(path, **fields):
    """The end of the connection comes in one packet with the request. Returns the answer, if there is one."""
    node = send(path, fields, socket.MSG_MORE)
    node.shutdown(socket.SHUT_WR)
    try:
        return answer_of(node)
    except ConnectionError:
        return {}


def hang_up():
    for lock in ({"lock_id": "left"}, {"lock_id": "left", "max": 1}):
        for _ in range(8):  # after some turns, the node grants the lock without the log
            if abandon("/lock/acquire", client_id="gone", ttl=3600, **lock).get("granted"):
                ask("/lock/release", client_id="gone", **lock)
            assert ask("/lock/acquire", client_id="next", timeout=PATIENCE, **lock)["granted"], lock
            ask("/lock/release", client_id="next", **lock)
    for way in ({}, {"count": 2}):
        ask("/queue/push", queue_name="abandoned", message="job")
        job = abandon("/queue/pop", queue_name="abandoned", ttl=3600, **way)
        job = job.get("messages", [job])[0]
        if "id" not in job:
            job = ask("/queue/pop", queue_name="abandoned", timeout=PATIENCE)
        assert (job["message"], job["deliveries"]) == ("job", 1), (way, job)
        ask("/queue/ack", queue_name="abandoned", id=job["id"])
    ask("/queue/push", queue_name="abandoned", message="leased")
    abandon("/queue/pop", queue_name="abandoned", lease_id="gone", ttl=3600)
    answer_of(send("/lease/end", {"lease_id": "gone"}))  # the pop may have made it
    assert ask("/queue/pop", queue_name="abandoned", timeout=PATIENCE)["message"] == "leased"
    held = {"key": "abandoned", "lease_id": "holder", "ttl": 3600}
    ask("/cache/hold", value="kept", **held)
    abandon("/cache/renew", **held)
    abandon("/cache/hold", value="kept", **held)
    assert ask("/cache/read", key="abandoned")["value"] == "kept"
    ask("/lease/end", lease_id="holder")


def repeat():
    nodes = [send("/queue/push", {"queue_name": "repeated", "message": "job", "id": "same"}) for _ in range(20)]
    outcomes = {answer.get("error") or answer["id"] for answer in map(answer_of, nodes)}
    jobs = ask("/queue/peek", queue_name="repeated")["messages"]
    assert len(jobs) == 1 and outcomes - {"repeated"} == {jobs[0]["id"]}, (outcomes, jobs)


{"hang_up": hang_up, "repeat": repeat}[CASE]()
