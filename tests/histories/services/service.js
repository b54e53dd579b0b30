// The service of calls/services.py in Node.js: promises on the pool of libuv, fs.watch, and flock(1) in a child.
"use strict";

const { spawn } = require("child_process");
const { once } = require("events");
const { appendFileSync, promises: fs, watch } = require("fs");
const { dirname } = require("path");
const { setTimeout: sleep } = require("timers/promises");

const [history, machine, since, workers] = process.argv.slice(2);
const SETTINGS = "cache/services/settings/limits";
const COUNTER = "cache/services/counter";
let numbers = 0;
let atWork = 0;
let isStopping = false;

const now = () => Number(process.hrtime.bigint()) / 1e9;
const newName = () => `${process.pid}.${++numbers}`;

async function call(op, fields, body) {
	const entry = { id: newName(), op, machine: Number(machine), since: Number(since), began: now(), ...fields };
	const save = (more) => appendFileSync(history, JSON.stringify({ ...entry, ...more }) + "\n");
	save();
	try {
		return await body(entry);
	} catch (error) {
		entry.error = error.code === "EIO" ? "EIO" : String(error);
		throw error;
	} finally {
		save({ ended: now() });
	}
}

async function withFile(path, flags, body) {
	const file = await fs.open(path, flags);
	try {
		return await body(file);
	} finally {
		await file.close();
	}
}

async function run(words, ...files) {
	const [status] = await once(spawn(words[0], words.slice(1), { stdio: ["ignore", 2, 2, ...files] }), "exit");
	if (status !== 0) {
		throw Object.assign(new Error(`${words[0]} has failed`), { code: "child" });
	}
}

// libuv repeats every call after a signal, except a read.
const patiently = (read) => read().catch((error) => (error.code === "EINTR" ? patiently(read) : Promise.reject(error)));

function count() {
	return call("lock", { name: "services", way: "flock", waits: true }, (held) => withFile("locks/services", "a", async (lock) => {
		await run(["flock", "3"], lock.fd);
		held.granted = now();
		const old = await patiently(() => fs.readFile(COUNTER, "utf8"));
		const name = newName();
		const value = `${parseInt(old, 10) + 1} ${name}`;
		await call("write", { key: "services/counter", way: "rename", synced: true, old, value }, async () => {
			await withFile(`${COUNTER}.${name}`, "w", (part) => part.writeFile(value).then(() => part.sync()));
			await fs.rename(`${COUNTER}.${name}`, COUNTER);
			const moment = now();
			await lock.sync();
			held.confirmed = moment;
		});
	}));
}

const readSettings = () => call("settings", {}, () => patiently(() => fs.readFile(SETTINGS)));
const rewriteSettings = () => call("settings", {}, () => fs.writeFile(SETTINGS, newName().repeat(1 + 100 * Math.random())));

async function watchSettings() {
	const events = await call("settings", {}, () => watch(dirname(SETTINGS)));
	for (;;) {
		await once(events, "change");
		await readSettings();
	}
}

function push() {
	const job = newName();
	return call("push", { queue: "services", way: "file", jobs: [job] }, () => fs.appendFile("queues/services", job + "\n"));
}

// With @drain, because process.exit() waits for a read that is under way.
async function work() {
	let queue;
	atWork++;
	try {
		const { id, jobs } = await call("take", { queue: "services", way: "ack" }, async (take) => {
			queue = await fs.open("queues/services@ack@drain");
			const { buffer, bytesRead } = await patiently(() => queue.read());
			take.jobs = take.results = buffer.toString("utf8", 0, bytesRead).split("\n").slice(0, -1);
			return take;
		});
		if (jobs.length > 0) {
			const verdict = Math.random() < 0.1 ? "failed" : "done";
			await call("child", {}, () => run(["sh", "-c", 'echo final >"$0"', `cache/results/${jobs[0]}.${id}`]));
			await call("settle", { take: id, jobs, verdict, how: "ack" }, () => verdict === "done" && queue.sync());
		}
	} finally {
		atWork--;
		await (queue && queue.close());
	}
}

async function stop() {
	isStopping = true;
	while (atWork > 0) {
		await sleep(10);
	}
	process.exit(0);
}

async function repeat(pauseS, step) {
	try {
		while (!isStopping) {
			await step();
			await sleep(2000 * pauseS * Math.random());
		}
	} catch (error) {
		if (!error.code) {
			throw error;
		}
		stop(); // the history has the error
	}
}

process.on("SIGALRM", () => {});
process.on("SIGTERM", stop);
console.log("ready");
for (let n = 0; n < Number(workers); n++) {
	repeat(0.3, work);
}
for (const [pauseS, step] of [[1, count], [1, count], [0.2, readSettings], [0.5, rewriteSettings], [0, watchSettings], [0.6, push]]) {
	repeat(pauseS, step);
}
