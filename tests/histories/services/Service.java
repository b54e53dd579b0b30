// The service of calls/services.py in Java: threads, FileChannel.lock, WatchService and a shutdown hook.

import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.WRITE;

import java.io.BufferedReader;
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardWatchEventKinds;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.ReentrantReadWriteLock;

public class Service {
    interface Step { void run() throws Exception; }
    interface Body { void run(Map<String, Object> entry) throws Exception; }

    static final Path SETTINGS = Path.of("cache/services/settings/limits"), COUNTER = Path.of("cache/services/counter");
    static final AtomicLong numbers = new AtomicLong();
    static final ReentrantReadWriteLock atWork = new ReentrantReadWriteLock(true);
    static FileOutputStream history;
    static Map<String, Object> origin;

    static double now() { return System.nanoTime() / 1e9; }

    static String newName() { return ProcessHandle.current().pid() + "." + numbers.incrementAndGet(); }

    static String json(Object value) {
        if (value instanceof List<?> list) {
            return "[" + json(list.get(0)) + "]";
        }
        return value instanceof String text ? '"' + text.replaceAll("[\"\\\\\\p{Cntrl}]", "?") + '"' : value.toString();
    }

    static void save(Map<String, Object> entry) throws IOException {
        var line = new StringJoiner(",", "{", "}\n");
        entry.forEach((name, value) -> line.add(json(name) + ":" + json(value)));
        history.write(line.toString().getBytes());
    }

    static Map<String, Object> call(String op, Map<String, Object> fields, Body body) throws Exception {
        var entry = new HashMap<>(fields);
        entry.putAll(origin);
        entry.putAll(Map.of("id", newName(), "op", op, "began", now()));
        save(entry);
        try {
            body.run(entry);
            return entry;
        } catch (IOException error) {
            entry.put("error", error.toString().contains("Input/output error") ? "EIO" : error.toString());
            throw error;
        } finally {
            entry.put("ended", now());
            save(entry);
        }
    }

    // A lock of fcntl belongs to the whole process, so its threads take turns.
    static synchronized void count() throws Exception {
        call("lock", Map.of("name", "services", "way", "fcntl", "waits", true), held -> {
            try (var lock = FileChannel.open(Path.of("locks/services"), CREATE, WRITE)) {
                lock.lock();
                held.put("granted", now());
                String old = Files.readString(COUNTER), name = newName();
                String next = (Integer.parseInt(old.split(" ")[0]) + 1) + " " + name;
                call("write", Map.of("key", "services/counter", "way", "rename", "synced", true, "old", old, "value", next), write -> {
                    Path part = Files.writeString(Path.of(COUNTER + "." + name), next);
                    try (var file = FileChannel.open(part)) {
                        file.force(true);
                    }
                    Files.move(part, COUNTER, StandardCopyOption.ATOMIC_MOVE);
                    double moment = now();
                    lock.force(true);
                    held.put("confirmed", moment);
                });
            }
        });
    }

    static void readSettings() throws Exception { call("settings", Map.of(), entry -> Files.readString(SETTINGS)); }

    static void rewriteSettings() throws Exception {
        call("settings", Map.of(), entry -> Files.writeString(SETTINGS, newName().repeat(1 + (int) (100 * Math.random()))));
    }

    static void watchSettings() throws Exception {
        var events = SETTINGS.getFileSystem().newWatchService();
        call("settings", Map.of(), entry -> SETTINGS.getParent().register(events, StandardWatchEventKinds.ENTRY_MODIFY));
        while (true) {
            var key = events.take();
            key.pollEvents();
            key.reset();
            readSettings();
        }
    }

    static void push() throws Exception {
        String job = newName();
        call("push", Map.of("queue", "services", "way", "file", "jobs", List.of(job)),
             entry -> Files.writeString(Path.of("queues/services"), job + "\n"));
    }

    static void work() throws Exception {
        var queue = new FileInputStream[1];
        try {
            var take = call("take", Map.of("queue", "services", "way", "ack"), entry -> {
                queue[0] = new FileInputStream("queues/services@ack");
                String job = new BufferedReader(new InputStreamReader(queue[0])).readLine();
                if (job == null) {
                    throw new IOException("coordd has stopped");
                }
                atWork.readLock().lock();
                entry.putAll(Map.of("jobs", List.of(job), "results", List.of(job)));
            });
            String result = "cache/results/" + ((List<?>) take.get("jobs")).get(0) + "." + take.get("id");
            call("child", Map.of(), entry -> {
                if (new ProcessBuilder("sh", "-c", "echo final >\"$0\"", result).start().waitFor() != 0) {
                    throw new IOException("the child has failed");
                }
            });
            String verdict = Math.random() < 0.1 ? "failed" : "done";
            call("settle", Map.of("take", take.get("id"), "jobs", take.get("jobs"), "verdict", verdict, "how", "ack"), entry -> {
                if (verdict.equals("done")) {
                    queue[0].getChannel().force(true);
                }
            });
        } finally {
            if (atWork.getReadHoldCount() > 0) {
                atWork.readLock().unlock();
            }
            if (queue[0] != null) {
                queue[0].close();
            }
        }
    }

    static void start(int threads, double pauseS, Step step) {
        for (; threads > 0; threads--) {
            new Thread(() -> {
                try {
                    while (true) {
                        Thread.sleep((long) (2000 * pauseS * Math.random()));
                        step.run();
                    }
                } catch (IOException error) { // the history has it
                    System.exit(0);
                } catch (Exception mistake) {
                    mistake.printStackTrace();
                    Runtime.getRuntime().halt(1);
                }
            }).start();
        }
    }

    public static void main(String[] arguments) throws Exception {
        history = new FileOutputStream(arguments[0], true);
        origin = Map.of("machine", Integer.valueOf(arguments[1]), "since", Double.valueOf(arguments[2]));
        sun.misc.Signal.handle(new sun.misc.Signal("ALRM"), signal -> {});
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            atWork.writeLock().lock();
            Runtime.getRuntime().halt(0);
        }));
        System.out.println("ready");
        start(Integer.parseInt(arguments[3]), 0.05, Service::work);
        start(2, 1, Service::count);
        start(2, 0.3, Service::readSettings);
        start(1, 0.5, Service::rewriteSettings);
        start(1, 0, Service::watchSettings);
        start(1, 0.6, Service::push);
    }
}
