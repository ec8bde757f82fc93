package types

import (
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
	"golang.org/x/sys/unix"

	"clusd/resmon/internal/healthcheck"
)

// The properties of a type with Info.HealthChecked. The resource host makes the check.
const (
	HealthCheck          = "HealthCheck"          // a URL, a port or a command
	HealthCheckStartTime = "HealthCheckStartTime" // seconds in which a start need not pass it
	HealthCheckFailTime  = "HealthCheckFailTime"  // seconds for which the service may fail it; 0 for the default timing
)

// HealthSubject is the subject of the trouble that says why a health check does not pass.
const HealthSubject = "health check"

// Check is the state of a resource's health check.
type Check struct {
	Run   uint64     `json:"run"` // the number of the Online command
	State CheckState `json:"state,omitempty"`
	Sum   uint32     `json:"sum"`            // a checksum of the check without its passwords; never 0
	Why   string     `json:"why,omitempty"`  // for CheckFailing and CheckOverdue
	Since time.Time  `json:"since,omitzero"` // for those two: when the first failed attempt began
}

// CheckState says what the attempts of a health check have shown.
type CheckState string

// The states.
const (
	CheckUnknown  CheckState = "" // the check is new, is paused or cannot be made
	CheckStarting CheckState = "starting"
	CheckPassing  CheckState = "passing"
	CheckFailing  CheckState = "failing"
	CheckOverdue  CheckState = "overdue" // it has not passed within HealthCheckStartTime
)

// The default of HealthCheckStartTime, and the limit of both times.
const (
	defaultStartSeconds = 60
	maxCheckSeconds     = 24 * 60 * 60
)

// WithHealthCheck returns the description of a type whose resources can have a health check.
func WithHealthCheck(i Info) Info {
	i.HealthChecked = true
	i.Properties = append(i.Properties,
		Property{Name: HealthCheck, Format: SZ, Default: "", Immediate: true},
		Property{Name: HealthCheckStartTime, Format: DWORD, Default: uint32(defaultStartSeconds), Max: maxCheckSeconds, Immediate: true},
		Property{Name: HealthCheckFailTime, Format: DWORD, Default: uint32(0), Max: maxCheckSeconds, Immediate: true},
	)
	return i
}

// HealthCheckOf returns the health check of a resource of this type, or "", and the time that a
// start may take.
func (i Info) HealthCheckOf(p Properties) (check string, startTime time.Duration) {
	if !i.HealthChecked {
		return "", 0
	}
	seconds, set := p.Get(HealthCheckStartTime).(uint32)
	if !set {
		seconds = defaultStartSeconds
	}
	return p.Text(HealthCheck), time.Duration(seconds) * time.Second
}

// checkNewHealthCheck validates a value before it is stored. A start does not: a wrong check must
// not keep a service down.
func (i Info) checkNewHealthCheck(p Properties) error {
	if limit := time.Duration(p.Number(HealthCheckFailTime)) * time.Second; i.HealthChecked && limit != 0 && limit < healthcheck.MinFailTime {
		return fmt.Errorf("property %s: give at least %.0f seconds, or 0 for the default timing", HealthCheckFailTime, healthcheck.MinFailTime.Seconds())
	}
	check, _ := i.HealthCheckOf(p)
	if check == "" {
		return nil
	}
	target, err := healthcheck.Parse(check)
	if err == nil && target.Command != "" {
		var args []string
		if args, err = SplitCommand(target.Command); err == nil && !path.IsAbs(args[0]) {
			err = errors.New("give the full path of the program")
		}
		if err == nil {
			err = CheckNoShell(target.Command)
		}
	}
	if err != nil {
		return fmt.Errorf("property %s: %w", HealthCheck, err)
	}
	return nil
}

// RestartObserver is an instance whose service an administrator can restart or pause from outside
// the cluster. The health check then gives it the time of a start.
type RestartObserver interface {
	// LastStart returns when the service last began to run, or zero if that was its Online. It
	// returns the present time while the service is being restarted or is paused.
	LastStart(ctx context.Context) (time.Time, error)
}

var _ RestartObserver = (*wholeService)(nil)

// LastStart asks systemd when the main unit became active.
func (s *wholeService) LastStart(ctx context.Context) (start time.Time, err error) {
	err = withSystemd(ctx, func(conn *dbus.Conn) error {
		l, failed := s.known(ctx, conn)
		if failed != nil {
			return failed
		}
		p, failed := readUnit(ctx, conn, l.Main)
		if failed != nil {
			return failed
		}
		var clock unix.Timespec
		_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &clock) // this clock always exists
		start = time.Now()
		if p.up() && !p.hasJob() && !s.isAbsent() {
			uptime := time.Duration(clock.Nano()) - time.Duration(p.time("ActiveEnter"))*time.Microsecond
			start = start.Add(-uptime)
		}
		return nil
	})
	return start, err
}
