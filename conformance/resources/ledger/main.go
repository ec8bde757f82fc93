// Command ledger is an application for tests. Every 4 ms it appends its process ID and the time, in
// nanoseconds of CLOCK_BOOTTIME, to a file. It can echo TCP connections, and take time to stop.
package main

import (
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"os/signal"
	"time"

	"golang.org/x/sys/unix"
)

func main() {
	listen := flag.String("listen", "", "address on which to echo TCP connections")
	stop := flag.Duration("stop", 0, "time from SIGTERM to the end; the end creates the file FILE.saved")
	flag.Parse()
	if err := run(flag.Arg(0), *listen, *stop); err != nil {
		log.Fatal(err)
	}
}

func run(path, listen string, stop time.Duration) error {
	term := make(chan os.Signal, 1)
	signal.Notify(term, unix.SIGTERM)
	if listen != "" {
		l, err := net.Listen("tcp", listen)
		if err != nil {
			return err
		}
		go echo(l)
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	var end <-chan time.Time
	for tick := time.Tick(4 * time.Millisecond); ; {
		select {
		case <-term:
			end = time.After(stop)
		case <-end:
			return os.WriteFile(path+".saved", nil, 0o600)
		case <-tick:
		}
		var now unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &now); err != nil {
			return err
		}
		// A line of 32 bytes never spans two pages, so a kill cannot tear it.
		if _, err := fmt.Fprintf(f, "%10d %20d\n", os.Getpid(), now.Nano()); err != nil {
			return err
		}
	}
}

func echo(l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil {
			log.Fatal(err)
		}
		go func() {
			defer c.Close()
			_, _ = io.Copy(c, c) // the client notices
		}()
	}
}
