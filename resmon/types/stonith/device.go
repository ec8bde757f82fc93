package stonith

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"clusd/internal/api/fence"
	"clusd/resmon/types"
)

// statusOff is the exit code of the status action for a machine that is off.
const statusOff = 2

// lineBreaks are the characters that would end an option on the agent's standard input.
const lineBreaks = "\n\r\x00"

// Device is a configured fencing device.
type Device struct {
	Type       types.Info       // the result of Info.Describe
	Properties types.Properties // including the secrets
}

// Outcome is what Off has learned besides its result.
type Outcome struct {
	Sent bool // the agent got "off"
	// Pending means that the device may still be working on an "off" that it has not confirmed.
	Pending bool
	// Suspended means that the machine was reported off beforehand by an agent that says the same of
	// a suspended machine. On could let it continue.
	Suspended bool
}

// Off switches a node off. It returns nil only if the device then reports that the node is off. self
// is the node that runs the agent.
//
// It asks for the status first. A device that does not answer then gets no "off" to wait for.
func (d Device) Off(ctx context.Context, node, self string) (o Outcome, _ error) {
	wasOff, err := d.IsOff(ctx, node)
	if err != nil {
		return o, err
	}
	if wasOff && Covers(d.Properties, self) { // some agents take any answer that they do not know for off
		if off, _ := d.IsOff(ctx, self); off { // a failure refutes nothing
			return o, fmt.Errorf("the device also reports that %s is off, which is running: check the device and its %s", self, Plugs)
		}
	}
	o.Sent, o.Suspended = true, wasOff && fence.Resumes(d.Type.Name)
	began := time.Now()
	if r := d.do(ctx, "off", node); r.err != nil {
		o.Pending = r.killed || d.mayHaveGivenUp(time.Since(began))
		return o, fmt.Errorf("off: %w", r.problem(d.Properties))
	}
	off, err := d.IsOff(ctx, node)
	if err == nil && !off {
		err = errors.New("the device accepted off, but reports that the power is still on")
	}
	o.Pending = err != nil
	return o, err
}

// IsOff asks the device whether the power of a node is off.
func (d Device) IsOff(ctx context.Context, node string) (bool, error) {
	r := d.do(ctx, "status", node)
	if r.err == nil {
		return false, nil
	}
	if exit := (*types.Exit)(nil); errors.As(r.err, &exit) && exit.Status == statusOff {
		return true, nil
	}
	return false, fmt.Errorf("status: %w", r.problem(d.Properties))
}

// On switches a node on.
func (d Device) On(ctx context.Context, node string) error {
	if r := d.do(ctx, "on", node); r.err != nil {
		return fmt.Errorf("on: %w", r.problem(d.Properties))
	}
	return nil
}

func (d Device) do(ctx context.Context, action, node string) result {
	e, ok := entryOf(d.Properties, node)
	if !ok {
		return result{err: fmt.Errorf("property %s does not list %s", Plugs, node)}
	}
	input, err := d.input(action, e)
	if err != nil {
		return result{err: err}
	}
	ctx, cancel := d.limit(ctx)
	defer cancel()
	return run(ctx, d.Type.File, input, io.Discard)
}

func (d Device) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	limit := d.Timeout()
	return context.WithTimeoutCause(ctx, limit, fmt.Errorf("the agent did not end within %v (%s)", limit, FenceTimeout))
}

// input returns the agent's standard input: one option a line. It validates the properties again,
// because clients can write them directly to the registry. No value that passes has a line break.
func (d Device) input(action string, e entry) ([]byte, error) {
	if err := d.Type.Validate(d.Properties); err != nil {
		return nil, err
	}
	var lines []byte
	add := func(name, value string) {
		if value != strings.TrimSpace(value) || strings.HasPrefix(value, `"`) {
			value = `"` + value + `"` // agents strip white space, and then one pair of quotes
		}
		lines = fmt.Appendf(lines, "%s=%s\n", name, value)
	}
	for _, p := range d.Type.Properties {
		if value := d.Properties.Text(p.Name); value != "" && p.Name != "plug" && p.Name != "port" && fence.Withheld(p.Name) == "" {
			add(p.Name, value)
		}
	}
	if declares(d.Type, disableTimeout) && d.Properties.Text(disableTimeout) == "" {
		add(disableTimeout, "1")
	}
	if name, plug := plugParameter(d.Type), e.value(d.Properties); name != "" && plug != "" {
		add(name, plug)
	}
	add("action", action)
	return lines, nil
}
