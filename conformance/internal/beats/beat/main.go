// Command beat writes its process id, when it began and the time, by CLOCK_BOOTTIME in nanoseconds, to the end of a file, over and
// over: "I run here". The failover tests have it run as a resource.
package main

import (
	"cmp"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

const every = 2 * time.Millisecond

func main() {
	f, err := os.OpenFile(os.Args[1], os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	for began := int64(0); ; {
		var now unix.Timespec
		if err = unix.ClockGettime(unix.CLOCK_BOOTTIME, &now); err == nil {
			began = cmp.Or(began, now.Nano())
			// 64 octets: a line is never in two pages, between which a kill would tear it.
			_, err = fmt.Fprintf(f, "%011d %025d %025d\n", os.Getpid(), began, now.Nano())
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		time.Sleep(every)
	}
}
