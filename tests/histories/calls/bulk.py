"""Writes values and jobs that are large enough for Redis, and reads each on any machine a little later."""

import shutil

from calls.caller import Caller
from rig.http import HttpError, request
from rig.system import now

QUEUE = "bulk"
READ_AFTER_S = 2


def bytes_of(name):
    return name * 1000


class Bulk(Caller):
    pause_s = 0.15

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.unread = []

    def step(self):
        name = self.new_name()
        with self.call("bulk_write", name=name) as call:
            if self.chance(0.5):
                answer = self.http("/cache/write", [507], key=f"bulk/{name}", value=bytes_of(name), sync=True)
                self.unread.append((now(), name, "/cache/read", dict(key=f"bulk/{name}")))
            elif answer := self.http("/queue/push", [507], queue_name=QUEUE, message=bytes_of(name)):
                self.unread.append((now(), name, "/queue/show", dict(queue_name=QUEUE, id=answer["id"])))
            call.refused = not answer
        while self.unread and self.unread[0][0] + READ_AFTER_S < now():
            self.read(*self.unread.pop(0)[1:])

    def read(self, name, path, body):
        m = self.random.choice(self.run.cluster.machines)
        with self.call("bulk_read", name=name) as call:
            call.machine = m.number
            status, answer = request(m.socket, path, body)
            if status == 200:
                call.found = "whole" if answer.get("value", answer.get("message")) == bytes_of(name) else "other bytes"
            elif status in (404, 410):
                call.found = answer["error"]
            else:
                raise HttpError(f"{status} {answer.get('error')}")

    def finish(self):
        """The status reports lost bytes until their jobs and values are removed."""
        self.coordctl("queue", "purge", QUEUE)
        shutil.rmtree("cache/bulk")
