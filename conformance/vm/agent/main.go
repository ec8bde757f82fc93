// Command agent runs inside the guests of the VM tests.
//
//	agent serve            runs the scripts that the tests send, and reports mounts and writes
//	agent write FILE       appends numbered records to FILE and reports each write
//	agent fill FILE        does the same as the client of a share
//	agent answer FILE      runs a TCP service, and writes to FILE meanwhile
//	agent ask ADDRESS      calls that service again and again, and reports each answer
//	agent insert ADDRESS   inserts numbered rows into PostgreSQL, and reports each commit
//	agent time FILE OTHER  prints the mean time of synced writes, of which a few go to OTHER
//	agent pair FILE OTHER  writes to both files by turns, and prints the mean time for each
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"clusd/conformance/vm"
)

const (
	reportSocket  = "/run/test/writes"
	writeInterval = 250 * time.Millisecond
)

func main() {
	switch args := os.Args[1:]; {
	case len(args) == 1 && args[0] == "serve":
		log.Fatal(serve())
	case len(args) == 2 && args[0] == "write":
		log.Fatal(write(args[1]))
	case len(args) == 2 && args[0] == "fill":
		log.Fatal(fill(args[1]))
	case len(args) == 2 && args[0] == "answer":
		log.Fatal(answer(args[1]))
	case len(args) == 2 && args[0] == "ask":
		log.Fatal(ask(args[1]))
	case len(args) == 2 && args[0] == "insert":
		log.Fatal(insert(args[1]))
	case len(args) == 3 && args[0] == "time":
		fmt.Println(timeTurn(openTimed(args[1]), openTimed(args[2])))
	case len(args) == 3 && args[0] == "pair":
		fmt.Println(timePairs(openTimed(args[1]), openTimed(args[2])))
	default:
		log.Fatal("usage: agent serve | agent write|fill|answer FILE | agent ask|insert ADDRESS | agent time|pair FILE OTHER")
	}
}

// serve answers requests until the port fails.
func serve() error {
	ports, _ := filepath.Glob("/dev/vport*") // only a bad pattern is an error
	if len(ports) != 1 {
		return fmt.Errorf("found the virtio serial ports %q, want one", ports)
	}
	port, err := os.OpenFile(ports[0], os.O_RDWR, 0)
	if err != nil {
		return err
	}
	if err = os.RemoveAll(reportSocket); err != nil {
		return err
	}
	reports, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: reportSocket})
	if err != nil {
		return err
	}
	// A reset may have left half a line on the port.
	if _, err = port.WriteString("\n"); err != nil {
		return err
	}
	var mu sync.Mutex // guards writes to the port
	send := func(m vm.Message) {
		mu.Lock()
		defer mu.Unlock()
		if failed := json.NewEncoder(port).Encode(m); failed != nil {
			log.Fatal(failed)
		}
	}
	go func() {
		for decoder := json.NewDecoder(bufio.NewReader(reports)); ; {
			var w vm.Write
			if failed := decoder.Decode(&w); failed != nil {
				log.Fatal(failed)
			}
			send(vm.Message{Write: &w})
		}
	}()
	go func() { log.Fatal(watchMounts(send)) }()
	send(vm.Message{Ready: true})
	for decoder := json.NewDecoder(port); ; {
		var r vm.Request
		if err = decoder.Decode(&r); err != nil {
			return err
		}
		go func() {
			out, failed := exec.Command("bash", "-euo", "pipefail", "-c", r.Script).CombinedOutput()
			send(vm.Message{Result: &vm.Result{ID: r.ID, Output: string(out), Error: text(failed)}})
		}()
	}
}

// watchMounts reports each new mount point.
func watchMounts(send func(vm.Message)) error {
	const table = "/proc/self/mounts"
	fd, err := unix.Open(table, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	for known := map[string]bool{}; ; {
		mounts, err := os.ReadFile(table)
		if err != nil {
			return err
		}
		current := map[string]bool{}
		for line := range strings.Lines(string(mounts)) {
			point := strings.Fields(line)[1]
			if current[point] = true; !known[point] {
				send(vm.Message{Mounted: point})
			}
		}
		known = current
		if _, err = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLPRI}}, -1); err != nil && !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

// write appends records to a file until the process is killed. It carries on after a failed write,
// as a careless application would.
func write(path string) error {
	host, err := os.Hostname()
	if err != nil {
		return err
	}
	agent, err := net.Dial("unixgram", reportSocket)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND|os.O_SYNC, 0o644)
	if err != nil {
		return err
	}
	for run, n := time.Now().UnixNano(), 1; ; n++ {
		record := fmt.Sprintf("%s %d %d", host, run, n)
		_, failed := f.WriteString(record + "\n")
		if err = json.NewEncoder(agent).Encode(vm.Write{File: path, Record: record, Error: text(failed)}); err != nil {
			return errors.Join(err, f.Close())
		}
		time.Sleep(writeInterval)
	}
}

func text(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
