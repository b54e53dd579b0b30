// programs.ts holder|worker URL... - uses the client that is generated from openapi.json. Each request goes to the next node.
import * as api from './api.js';

declare const process: {argv: string[], stdin: {resume(): void, once(event: 'end', then: () => void): void}};

const [program, ...urls] = process.argv.slice(2);
let requests = 0;
const next = () => ({baseUrl: urls[requests++ % urls.length]});

/** Prints the fencing token, and holds the lock until standard input ends. */
async function holder() {
	const lock = {lock_id: 'deploy', lease_id: 'holder'};
	let ended = false;

	process.stdin.once('end', () => { ended = true; });
	process.stdin.resume();
	const grant = await api.acquireLock({...lock, timeout: 30, ttl: 60}, next());
	if (!grant.granted) throw new Error('no grant');
	console.log(grant.token_string);
	do {
		await new Promise((wake) => setTimeout(wake, 100));
		const {locks} = await api.renewLocks({lease_id: lock.lease_id}, next());
		if (!locks.some((held) => held.token_string === grant.token_string)) throw new Error('the lock is lost');
		console.log('renewed');
	} while (!ended);
	await api.releaseLock(lock, next());
}

/** Prints the number and the text of each delivery, until the queue is empty. The job "bad" always fails. */
async function worker() {
	const queue = {queue_name: 'jobs'};
	const asWorker = {...queue, lease_id: 'worker'};

	while (!(await api.waitForQueue(queue, next())).empty) {
		const answer = await api.popMessage({...asWorker, count: 1, timeout: 1, ttl: 60, worker: 'typescript'}, next());
		const jobs: api.Delivery[] = answer.messages ?? [];

		for (const {id, message, deliveries} of jobs) {
			const workers: api.Worker[] = (await api.listWorkers(queue, next())).workers;

			if (!workers.some((other) => other.id === id)) throw new Error(`no worker has ${id}`);
			console.log(deliveries, message.trim());
			await api.renewMessage({...asWorker, id, deliveries}, next());
			if (message.startsWith('bad')) await api.nackMessage({...asWorker, id, deliveries, reason: 'it is bad'}, next());
			else await api.ackMessage({...asWorker, id, deliveries}, next());
		}
	}
	const dead: api.Message[] = (await api.peekMessages({queue_name: 'jobs@dead'}, next())).messages;
	console.log(dead.map((letter) => `dead: ${letter.reason}`).join('\n'));
}

await (program === 'holder' ? holder() : worker());
