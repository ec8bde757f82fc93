// Command beat appends a line to a file every 2 ms, or at the interval in its second argument. The
// line holds the process ID, the start time and the current time, in nanoseconds of CLOCK_BOOTTIME.
// The failover tests run it as a resource.
package main

import (
	"cmp"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

func main() {
	f, err := os.OpenFile(os.Args[1], os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	every := 2 * time.Millisecond
	if err == nil && len(os.Args) > 2 {
		every, err = time.ParseDuration(os.Args[2])
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	for began := int64(0); ; {
		var now unix.Timespec
		if err = unix.ClockGettime(unix.CLOCK_BOOTTIME, &now); err == nil {
			began = cmp.Or(began, now.Nano())
			// A line of 64 bytes never spans two pages, so a kill cannot tear it.
			_, err = fmt.Fprintf(f, "%011d %025d %025d\n", os.Getpid(), began, now.Nano())
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		time.Sleep(every)
	}
}
