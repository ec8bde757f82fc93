package stonith

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"clusd/internal/api/fence"
)

// The range of FenceTimeout, in milliseconds.
const (
	minTimeout = uint32(fence.MinTimeout / time.Millisecond)
	maxTimeout = uint32(fence.MaxTimeout / time.Millisecond)
)

const (
	// leastDefault is the shortest default of FenceTimeout.
	leastDefault = time.Minute
	// startTime is what an agent gets beyond its own timeouts, to load its libraries and log out.
	startTime = 30 * time.Second
)

// disableTimeout is the parameter that turns an agent's own timeouts off. Pacemaker has it on by
// default, so a configuration that works there may have timeouts that are too short.
const disableTimeout = "disable_timeout"

// Timeout returns the time limit of one run of the agent.
func (d Device) Timeout() time.Duration {
	if set := d.Properties.Number(FenceTimeout); set != 0 {
		return min(time.Duration(set)*time.Millisecond, fence.MaxTimeout)
	}
	return d.needs()
}

// needs returns the time that the agent allows itself for a power-off.
func (d Device) needs() time.Duration {
	sum := startTime
	for _, name := range []string{"delay", "login_timeout", "shell_timeout", "power_wait", "power_timeout"} {
		sum += d.seconds(name)
	}
	return min(max(sum, leastDefault), fence.MaxTimeout)
}

// Linger returns how long the device may go on with an "off" after its agent has ended. A short
// FenceTimeout does not make the device faster.
func (d Device) Linger() time.Duration { return min(2*max(d.Timeout(), d.needs()), fence.MaxTimeout) }

// mayHaveGivenUp reports whether an "off" that failed after the given time may have run into the
// agent's own limit on waiting for the power.
func (d Device) mayHaveGivenUp(after time.Duration) bool {
	disabled := declares(d.Type, disableTimeout) && fence.IsTrue(cmp.Or(d.Properties.Text(disableTimeout), "1"))
	limit := d.seconds("power_timeout")
	return !disabled && limit > 0 && after >= limit
}

// seconds returns the value of a parameter, or else the agent's default, or else 0.
func (d Device) seconds(name string) time.Duration {
	text := d.Properties.Text(name)
	for _, p := range d.Type.Properties {
		if byDefault, ok := p.Default.(string); ok && text == "" && p.Name == name {
			text = byDefault
		}
	}
	n, _ := strconv.ParseUint(strings.TrimSpace(text), 10, 16) // the agent reports what is no number
	return time.Duration(n) * time.Second                      //nolint:gosec // 16 bits
}
