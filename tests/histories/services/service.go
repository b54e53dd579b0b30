// The service of calls/services.py in Go. Package os puts each file that it opens into the runtime's epoll set.
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"os"
	"os/exec"
	"os/signal"
	"path"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

const settings, counter = "cache/services/settings/limits", "cache/services/counter"

type entry map[string]any

var (
	history  *os.File
	numbers  atomic.Int64
	atWork   sync.RWMutex
	stopping = make(chan os.Signal, 1)
)

func now() float64 {
	const monotonic = 1
	var t syscall.Timespec
	syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, monotonic, uintptr(unsafe.Pointer(&t)), 0)
	return float64(t.Nano()) / 1e9
}

func newName() string { return fmt.Sprintf("%d.%d", os.Getpid(), numbers.Add(1)) }

func must[T any](result T, err error) T {
	if err != nil {
		panic(err)
	}
	return result
}

func call(op string, e entry, body func(entry) error) error {
	save := func() { must(history.Write(append(must(json.Marshal(e)), '\n'))) }
	e["id"], e["op"], e["began"] = newName(), op, now()
	e["machine"], e["since"] = json.Number(os.Args[2]), json.Number(os.Args[3])
	save()
	err := body(e)
	if errors.Is(err, syscall.EIO) {
		e["error"] = "EIO"
	} else if err != nil {
		e["error"] = err.Error()
	}
	e["ended"] = now()
	save()
	return err
}

func replace(file, text string) error {
	part, err := os.Create(file + "." + newName())
	if err != nil {
		return err
	}
	defer part.Close()
	if _, err := part.WriteString(text); err != nil {
		return err
	}
	if err := part.Sync(); err != nil {
		return err
	}
	return os.Rename(part.Name(), file)
}

func count() error {
	return call("lock", entry{"name": "services", "way": "flock", "waits": true}, func(held entry) error {
		lock, err := os.OpenFile("locks/services", os.O_RDWR|os.O_CREATE, 0o666)
		if err != nil {
			return err
		}
		defer lock.Close()
		for err = syscall.EINTR; err == syscall.EINTR; {
			err = syscall.Flock(int(lock.Fd()), syscall.LOCK_EX)
		}
		if err != nil {
			return err
		}
		held["granted"] = now()
		old, err := os.ReadFile(counter)
		if err != nil {
			return err
		}
		next := fmt.Sprint(must(strconv.Atoi(strings.Fields(string(old))[0]))+1, " ", newName())
		write := entry{"key": "services/counter", "way": "rename", "synced": true, "old": string(old), "value": next}
		return call("write", write, func(entry) error {
			if err := replace(counter, next); err != nil {
				return err
			}
			moment := now()
			if err := lock.Sync(); err != nil {
				return err
			}
			held["confirmed"] = moment
			return nil
		})
	})
}

// As the handlers of a burst of requests do.
func readSettings() error {
	return call("settings", entry{}, func(entry) (err error) {
		for n := 0; n < 5 && err == nil; n++ {
			_, err = os.ReadFile(settings)
		}
		return err
	})
}

// As a parser does, which works between its reads.
func parseSettings() error {
	return call("settings", entry{}, func(entry) error {
		file, err := os.Open(settings)
		if err != nil {
			return err
		}
		defer file.Close()
		for part := make([]byte, 256); err == nil; time.Sleep(20 * time.Millisecond) {
			_, err = file.Read(part)
		}
		if err == io.EOF {
			return nil
		}
		return err
	})
}

func rewriteSettings() error {
	return call("settings", entry{}, func(entry) error {
		return os.WriteFile(settings, []byte(strings.Repeat(newName(), 1+rand.Intn(100))), 0o666)
	})
}

func watchSettings() error {
	inotify := must(syscall.InotifyInit1(syscall.IN_CLOEXEC | syscall.IN_NONBLOCK))
	events := os.NewFile(uintptr(inotify), "inotify")
	err := call("settings", entry{}, func(entry) error {
		_, err := syscall.InotifyAddWatch(inotify, path.Dir(settings), syscall.IN_MODIFY)
		return err
	})
	for buffer := make([]byte, 4096); err == nil; err = readSettings() {
		must(events.Read(buffer))
	}
	return err
}

func push() error {
	job := newName()
	return call("push", entry{"queue": "services", "way": "file", "jobs": []string{job}}, func(entry) error {
		return os.WriteFile("queues/services", []byte(job+"\n"), 0o666)
	})
}

func work() error {
	var queue *os.File
	var jobs []string
	defer func() { queue.Close() }()
	take := entry{"queue": "services", "way": "ack"}
	err := call("take", take, func(entry) (err error) {
		if queue, err = os.Open("queues/services@ack"); err != nil {
			return err
		}
		line, err := bufio.NewReader(queue).ReadString('\n')
		if err == nil {
			atWork.RLock()
			jobs = strings.Fields(line)
			take["jobs"], take["results"] = jobs, jobs
		}
		return err
	})
	if err != nil {
		return err
	}
	defer atWork.RUnlock()
	child := exec.Command("sh", "-c", `echo final >"$0"`, fmt.Sprintf("cache/results/%s.%s", jobs[0], take["id"]))
	if err := call("child", entry{}, func(entry) error { return child.Run() }); err != nil {
		return err
	}
	settle := entry{"take": take["id"], "jobs": jobs, "verdict": "done", "how": "ack"}
	if rand.Intn(10) == 0 {
		settle["verdict"] = "failed"
		return call("settle", settle, func(entry) error { return nil })
	}
	return call("settle", settle, func(entry) error { return queue.Sync() })
}

func start(threads int, pauseS float64, step func() error) {
	for ; threads > 0; threads-- {
		go func() {
			for err := error(nil); err == nil; err = step() { // the history has the error
				time.Sleep(time.Duration(2 * pauseS * rand.Float64() * float64(time.Second)))
			}
			stopping <- syscall.SIGTERM
		}()
	}
}

func main() {
	history = must(os.OpenFile(os.Args[1], os.O_WRONLY|os.O_APPEND, 0))
	rand.Seed(int64(os.Getpid()))
	signal.Notify(make(chan os.Signal, 1), syscall.SIGALRM)
	signal.Notify(stopping, syscall.SIGTERM)
	fmt.Println("ready")
	start(must(strconv.Atoi(os.Args[4])), 0.05, work)
	start(2, 1, count)
	start(3, 0.2, readSettings)
	start(2, 0.05, parseSettings)
	start(1, 0.5, rewriteSettings)
	start(1, 0, watchSettings)
	start(1, 0.6, push)
	<-stopping
	atWork.Lock()
}
