// Package vm tests the clusd package on Debian's kernel, in QEMU guests that run systemd. The tests
// cover watchdogs, self-fencing, SCSI reservations, LVM, NFS, DRBD, the guides and an upgrade.
// `make test-vm` runs them, and docs/contributing/testing-vm.md describes them.
//
// This file defines the messages between the tests and the agent in each guest. They travel as
// lines of JSON over a virtio serial port, so they do not depend on the guest's network.
package vm

// Request asks the agent to run a bash script.
type Request struct {
	ID     int
	Script string
}

// Message is a line from the agent. Exactly one field is set.
type Message struct {
	Ready   bool    `json:",omitempty"` // the agent has started
	Mounted string  `json:",omitempty"` // a file system was mounted at this path
	Result  *Result `json:",omitempty"`
	Write   *Write  `json:",omitempty"`
}

// Result is the outcome of a Request.
type Result struct {
	ID     int
	Output string // standard output and standard error
	Error  string // empty if the script succeeded
}

// Write is the outcome of one synchronous write by the test application, or of a client's request.
type Write struct {
	File   string // for a request, the server's address
	Record string // the line that the application appended to File
	Error  string // empty if the kernel acknowledged the write
}
