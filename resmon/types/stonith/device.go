package stonith

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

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

// Timeout returns the time limit of one run of the agent of a device with the given properties.
func Timeout(p types.Properties) time.Duration {
	return time.Duration(min(cmp.Or(p.Number(FenceTimeout), defaultTimeout), maxTimeout)) * time.Millisecond
}

// Off switches a node off. It returns nil only if the device then reports that the node is off.
func (d Device) Off(ctx context.Context, node string) error {
	if r := d.do(ctx, "off", node); r.err != nil {
		return fmt.Errorf("off: %w", r.problem(d.Properties))
	}
	r := d.do(ctx, "status", node)
	exit := (*types.Exit)(nil)
	switch {
	case r.err == nil:
		return errors.New("the device accepted off, but reports that the power is still on")
	case errors.As(r.err, &exit) && exit.Status == statusOff:
		return nil
	}
	return fmt.Errorf("status: %w", r.problem(d.Properties))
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
	limit := Timeout(d.Properties)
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
		if value := d.Properties.Text(p.Name); value != "" && p.Name != "plug" && p.Name != "port" {
			add(p.Name, value)
		}
	}
	if name, plug := plugParameter(d.Type), e.value(d.Properties); name != "" && plug != "" {
		add(name, plug)
	}
	add("action", action)
	return lines, nil
}
