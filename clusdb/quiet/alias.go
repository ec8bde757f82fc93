// Package quiet remains for compatibility only.
//
// Deprecated: use package net and unix.ClockGettime.
package quiet

import (
	"net"

	"golang.org/x/sys/unix"
)

// Clock returns the time of a kernel clock in nanoseconds. It panics if the clock does not exist.
//
// Deprecated: use unix.ClockGettime.
func Clock(id uintptr) int64 {
	var ts unix.Timespec
	if err := unix.ClockGettime(int32(id), &ts); err != nil {
		panic("read a clock: " + err.Error())
	}
	return ts.Nano()
}

// Conn returns c.
//
// Deprecated: use the connection itself.
func Conn(c net.Conn) net.Conn { return c }

// Packets returns c.
//
// Deprecated: use the socket itself.
func Packets(c *net.UDPConn) net.PacketConn { return c }
