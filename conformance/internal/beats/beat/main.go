// Command beat appends a line to a file every 2 ms, or at the interval in its second argument. The
// line holds the process ID, the start time, the current time and the inode of the network
// namespace. Times are nanoseconds of CLOCK_BOOTTIME. The failover tests run it as a resource.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/signal"
	"time"

	"golang.org/x/sys/unix"
)

func main() {
	linger := flag.Duration("linger", 0, "keep beating for this time after SIGTERM")
	role := flag.String("role", "", "while this symbolic link exists, also beat to the file that it names")
	port := flag.String("port", "", "answer each connection to this TCP port with the start time and the namespace")
	gate := flag.String("gate", "", "answer only while this symbolic link exists")
	flag.Parse()
	if *port != "" {
		// A second process on one node cannot listen, but must still beat.
		go func() { fmt.Fprintln(os.Stderr, serve(*port, *gate)) }()
	}
	if *linger > 0 {
		term := make(chan os.Signal, 1)
		signal.Notify(term, unix.SIGTERM)
		go func() {
			<-term
			time.Sleep(*linger)
			os.Exit(0)
		}()
	}
	fmt.Fprintln(os.Stderr, run(flag.Arg(0), cmp.Or(flag.Arg(1), "2ms"), *role))
	os.Exit(1)
}

// serve answers clients until that fails.
func serve(port, gate string) error {
	var namespace unix.Stat_t
	l, err := net.Listen("tcp4", ":"+port)
	if err = errors.Join(err, unix.Stat("/proc/self/ns/net", &namespace)); err != nil {
		return err
	}
	began := time.Now().UnixNano()
	for {
		conn, err := l.Accept()
		if err != nil {
			return err
		}
		if gate == "" || readLink(gate).target != "" {
			fmt.Fprintln(conn, began, namespace.Ino)
		}
		conn.Close()
	}
}

// run beats until that fails.
func run(file, interval, role string) error {
	every, err := time.ParseDuration(interval)
	var namespace unix.Stat_t
	if err = errors.Join(err, unix.Stat("/proc/self/ns/net", &namespace)); err != nil {
		return err
	}
	var began, promoted int64
	var held link
	for ; ; time.Sleep(every) {
		before := readLink(role)
		var now unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &now); err != nil {
			return err
		}
		// The role counts only if the same link existed before and after the clock was read.
		if before.target != "" && before == readLink(role) {
			if before != held {
				held, promoted = before, now.Nano()
			}
			if err := beat(held.target, promoted, now.Nano(), namespace.Ino); err != nil {
				return err
			}
		}
		began = cmp.Or(began, now.Nano())
		if err := beat(file, began, now.Nano(), namespace.Ino); err != nil {
			return err
		}
	}
}

// link identifies a symbolic link. One that was removed and created again is another.
type link struct {
	target  string
	created unix.Timespec
}

// readLink returns the zero value if there is no link at path.
func readLink(path string) link {
	var st unix.Stat_t
	if path == "" || unix.Lstat(path, &st) != nil {
		return link{}
	}
	target, _ := os.Readlink(path) // it may have been removed
	return link{target, st.Ctim}
}

func beat(file string, began, now int64, namespace uint64) error {
	f, err := os.OpenFile(file, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	// A line of 64 bytes never spans two pages, so a kill cannot tear it.
	_, err = fmt.Fprintf(f, "%011d %019d %019d %011d\n", os.Getpid(), began, now, namespace)
	return errors.Join(err, f.Close())
}
