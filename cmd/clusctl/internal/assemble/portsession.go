package assemble

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"strings"

	"clusd/internal/host/portcheck"
)

// portSession is a run of `clusd describe ports` on a machine.
type portSession struct {
	*Machine
	request portcheck.Request
	reply   portcheck.Reply // the latest
	err     error           // why the session has ended early

	cmd      *exec.Cmd // nil if it does not run
	in       io.WriteCloser
	out      *bufio.Scanner
	messages bytes.Buffer
}

// open starts the program, and waits until it listens.
func (p *portSession) open(ctx context.Context) error {
	// echo ends the last line of a login script.
	cmd := p.Target.command(ctx, "echo; "+rootScript, "clusd", "describe", "ports")
	cmd.Stderr = &p.messages
	in, errIn := cmd.StdinPipe()
	out, errOut := cmd.StdoutPipe()
	if err := errors.Join(errIn, errOut); err != nil {
		return err
	}
	// A child of sudo, or a shared connection of ssh, would outlive the kill and keep the pipes open.
	cmd.Cancel = func() error { return errors.Join(in.Close(), out.Close()) }
	if err := cmd.Start(); err != nil {
		return err
	}
	p.cmd, p.in, p.out = cmd, in, bufio.NewScanner(out)
	return p.ask(p.request)
}

// ask sends a message and reads the reply. It skips the lines that a login script has printed.
func (p *portSession) ask(message any) error {
	if err := json.NewEncoder(p.in).Encode(message); err == nil {
		for p.out.Scan() {
			p.reply = portcheck.Reply{}
			if json.Unmarshal(p.out.Bytes(), &p.reply) == nil {
				return nil
			}
		}
	}
	p.close()
	return errors.New(cmp.Or(strings.Join(strings.Fields(p.messages.String()), " "), "clusd describe ports did not answer"))
}

// close ends the program, and waits until its ports are free.
func (p *portSession) close() {
	if p.cmd != nil {
		_ = p.in.Close()
		_ = p.cmd.Wait() // only its replies matter
		p.cmd = nil
	}
}
