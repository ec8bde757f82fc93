package agent

import (
	"context"
	"net/netip"
	"time"

	"clusd/internal/host/blockdev"
	"clusd/internal/workload/drbd/drbddev"
	"clusd/internal/workload/drbd/rule"
	"clusd/resmon/types/address"
	"clusd/resmon/types/storage"
)

// machine is the node as the agent uses it. The tests put a model of the kernel in its place.
type machine interface {
	hungDevices
	prepare(context.Context) error
	readStatus(minor uint32) (rule.Status, rule.Counters, error)
	acquire(ctx context.Context, minor uint32) (device, error)
	unlocked(minor uint32) device
	newBacking(drbddev.Layout) backing
	format(ctx context.Context, minor uint32, kind string) error
	growFileSystem(ctx context.Context, minor uint32) error
	start(work func(context.Context) error) job
	deviceNumber(path string) string // "" if there is no such device
	taken(path string) bool
	users(path string) string
	cutOff(path string) error
	withdraw([]netip.Addr) error
	pause(context.Context, time.Duration)
}

// device has the methods of drbddev.Device.
type device interface {
	Attach(ctx context.Context, name string, layout drbddev.Layout) error
	Connect(ctx context.Context, e drbddev.Endpoints, secret string, yield bool) error
	ForbidReconnection(context.Context, drbddev.Endpoints) error
	Disconnect(context.Context, drbddev.Endpoints) error
	Promote(context.Context) error
	PromoteAlone(context.Context) error
	Demote(context.Context) error
	Thaw(context.Context) error
	DropDisk(context.Context) error
	Resize(ctx context.Context, size uint64) error
	Compare(ctx context.Context, resume bool) error
	PauseResync(context.Context) error
	ResumeResync(context.Context) error
	Remove(context.Context) error
	Release()
}

// backing has the methods of drbddev.Backing.
type backing interface {
	Inspect(context.Context) (rule.Backing, error)
	CheckZero(context.Context) error
	Open(context.Context, drbddev.Opening) error
	DataSize() uint64
	CheckRoom(size uint64) error
	ReadData(ctx context.Context, from uint64, gently bool) error
	Follow(ctx context.Context, devices string, linked bool) error
	StampAhead(ctx context.Context, size uint64) error
	Count() uint32
	Advance(ctx context.Context, recorded uint32) error
	MarkClosed(context.Context) error
	Release()
}

// linux is the real machine.
type linux struct{}

func (linux) prepare(ctx context.Context) error   { return drbddev.Prepare(ctx) }
func (linux) unlocked(minor uint32) device        { return drbddev.Unlocked(minor) }
func (linux) newBacking(l drbddev.Layout) backing { return drbddev.NewBacking(l) }
func (linux) taken(path string) bool              { return blockdev.Taken(path) }
func (linux) deviceNumber(path string) string     { return blockdev.Number(path) }
func (linux) users(path string) string            { return storage.Users(path) }
func (linux) cutOff(path string) error            { return storage.CutOff(path) }
func (linux) withdraw(list []netip.Addr) error    { return address.Withdraw(list) }

func (linux) readStatus(minor uint32) (rule.Status, rule.Counters, error) {
	return drbddev.ReadStatus(minor)
}

func (linux) acquire(ctx context.Context, minor uint32) (device, error) {
	d, err := drbddev.Acquire(ctx, minor)
	if err != nil {
		return nil, err // a nil pointer would make an interface that is not nil
	}
	return d, nil
}

func (linux) format(ctx context.Context, minor uint32, kind string) error {
	return drbddev.Format(ctx, minor, kind)
}

func (linux) growFileSystem(ctx context.Context, minor uint32) error {
	return drbddev.GrowFileSystem(ctx, minor)
}

func (linux) pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
