"""A queue with results and a rate, its senders and its workers. They record:

  batch         `jobs` were pushed, and `first` is the id of the first one.
  paced_take    `job` was delivered, if there was one.
  paced_ack     the worker acknowledges `job` with `result`.
  paced_later   the worker puts `job` off.
  fates         `ended_jobs` has what a sender was told of the jobs of a batch, each with its `job`.
"""

from calls.caller import Caller

QUEUE = "paced"


def rate_of(mix):
    """Jobs in a second."""
    return mix.random("rate").choice([2, 5])


class Sender(Caller):
    pause_s = 0.5

    def prepare(self):
        self.http("/queue/set", queue_name=QUEUE, keep_results=3600, rate=f"{rate_of(self.mix)}/s", max_deliveries=0)

    def step(self):
        if self.http("/queue/wait", queue_name=QUEUE)["left"] > 2 * rate_of(self.mix):
            return
        with self.call("batch", jobs=[self.new_name() for _ in range(self.random.randint(1, 5))]) as batch:
            batch.first = int(self.http("/queue/push", queue_name=QUEUE, messages=batch.jobs)["id"])
        told = 0
        while told < len(batch.jobs) and (ended := self.ask(batch, told)):
            told += len(ended)

    def ask(self, batch, told):
        with self.call("fates") as call:
            answer = self.http("/queue/results", queue_name=QUEUE, first_id=str(batch.first + told),
                               last_id=str(batch.first + len(batch.jobs) - 1), timeout=4)
            call.ended_jobs = [dict(ended, job=job) for ended, job in zip(answer["jobs"], batch.jobs[told:])]
        return call.ended_jobs

    def finish(self):
        self.http("/queue/purge", queue_name=QUEUE)


class PacedWorker(Caller):
    def step(self):
        with self.call("paced_take") as take:
            message = self.http("/queue/pop", queue_name=QUEUE, timeout=0.2, ttl=2)
            take.job = message["message"]
        if take.job is None:
            return
        self.linger(0.2, 0.3)
        delivery = dict(queue_name=QUEUE, id=message["id"], deliveries=message["deliveries"])
        if self.chance(0.15):
            with self.call("paced_later", job=take.job):
                self.http("/queue/nack", ["not_held"], failed=False, delay=0.2, **delivery)
        else:
            with self.call("paced_ack", job=take.job, result=self.new_name()) as ack:
                ack.refused = not self.http("/queue/ack", ["not_held"], result=ack.result, **delivery)
