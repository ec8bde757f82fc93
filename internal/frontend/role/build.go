package role

import (
	"errors"
	"fmt"
	"time"

	"clusd/internal/api/bulk"
	"clusd/internal/api/names"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// Builder creates one role. Only Spec needs to be set.
type Builder struct {
	Spec
	steps     []step // the first one creates the group with its new resources
	done      int
	firstDisk int // the number of steps before one takes a disk
}

// step is a change that is safe to retry.
type step func(*client.Client) error

// Build creates the role, does not start it, and returns its name. After a lost connection, another
// call continues the work. A refusal leaves nothing behind, unless the error says so.
func (b *Builder) Build(c *client.Client) (string, error) {
	if c.InDryRun() {
		b = &Builder{Spec: b.Spec} // the real run may follow
	}
	if b.steps == nil {
		if err := b.plan(c); err != nil {
			return "", err
		}
	}
	for ; b.done < len(b.steps); b.done++ {
		if err := b.steps[b.done](c); err != nil {
			return "", b.giveUp(c, err)
		}
	}
	return b.Name, nil
}

// giveUp deletes the new group, unless a disk may be in it or the work can continue.
func (b *Builder) giveUp(c *client.Client, cause error) error {
	if b.done == 0 || b.done < b.firstDisk && !client.Unready(cause) && c.With(client.Groups, b.Name, c.DeleteWhole) == nil {
		return cause
	}
	return fmt.Errorf("the role %q was created, but is incomplete: %w", b.Name, cause)
}

func (b *Builder) plan(c *client.Client) error {
	if err := b.check(); err != nil {
		return err
	}
	if err := b.chooseName(c); err != nil {
		return err
	}
	node, err := checkDisks(c, b.Disks)
	if err != nil {
		return err
	}
	objects, err := b.objects(c)
	if err != nil {
		return err
	}
	b.steps = []step{ops.Creator(client.Groups, objects...)}
	if node != "" {
		b.add(client.Groups, b.Name, moveTo, node)
	}
	for _, path := range b.Checkpoints {
		b.add(client.Resources, b.mainName(), ops.AddCheckpoint(), path)
	}
	b.firstDisk = len(b.steps)
	for _, disk := range b.Disks {
		b.add(client.Resources, disk, joinGroup, b.Name)
		if b.Kind != Server {
			depend := ops.WithOther(win32.ErrDependencyAlreadyExists, client.Resources, (*client.Object).AddDependency)
			b.add(client.Resources, b.mainName(), depend, disk)
		}
	}
	return nil
}

func (b *Builder) add(class *client.Class, name string, do ops.Action, args ...string) {
	b.steps = append(b.steps, func(c *client.Client) error {
		return c.With(class, name, func(o *client.Object) error { return do(c, o, args) })
	})
}

func (s *Spec) chooseName(c *client.Client) error {
	if s.Name != "" {
		return client.Groups.CheckName(s.Name)
	}
	cluster, _, err := c.ClusterName()
	if err != nil {
		return err
	}
	groups, err := c.Names(client.Groups)
	if err == nil {
		s.Name = freeName(cluster, s.Kind, groups)
	}
	return err
}

// objects returns the group and its new resources.
func (s *Spec) objects(c *client.Client) ([]bulk.Object, error) {
	subnets, err := readSubnets(c)
	if err != nil {
		return nil, err
	}
	resources, err := s.resources(subnets)
	if err != nil {
		return nil, err
	}
	objects := []bulk.Object{{Ref: bulk.Ref{Class: bulk.ClassGroup, Name: s.Name}, GroupType: uint32(s.Kind)}}
	for _, r := range resources {
		o := r.object(s.Name)
		if o.Properties, err = ops.PlannedProperties(c, &o, r.settings); err != nil {
			return nil, fmt.Errorf("resource %q of type %s: %w", r.name, r.kind, err)
		}
		objects = append(objects, o)
	}
	return objects, nil
}

// checkDisks refuses a disk that a role has. If one is not offline, it returns its node, because
// such a disk can join only a group on the same node.
func checkDisks(c *client.Client, disks []string) (node string, err error) {
	for i, disk := range disks {
		if contains(disks[:i], disk) {
			return "", exit.Usagef("the disk %q is named twice", disk)
		}
		err = c.With(client.Resources, disk, func(o *client.Object) error {
			now, group, failed := ops.ReadPosition(o)
			if failed != nil {
				return failed
			}
			if now.State != "Offline" {
				node = now.Node
			}
			return checkAvailable(c, group)
		})
		if err != nil {
			return "", err
		}
	}
	return node, nil
}

// checkAvailable refuses the group of a disk, unless it is Available Storage under any name.
func checkAvailable(c *client.Client, group string) error {
	const availableStorage = 2
	var properties []client.Property
	err := c.With(client.Groups, group, func(o *client.Object) (failed error) {
		properties, failed = o.Properties()
		return failed
	})
	if err == nil && valueOf[uint64](properties, "GroupType") != availableStorage {
		return exit.Usagef("it belongs to the group %q: name a disk of Available Storage", group)
	}
	return err
}

// joinGroup moves a disk to the named group. It may be there already, because resources that depend
// on each other move together. Another role may also have taken it by now.
func joinGroup(c *client.Client, disk *client.Object, args []string) error {
	_, group, err := ops.ReadPosition(disk)
	if err != nil || names.Equal(group, args[0]) {
		return err
	}
	if err = checkAvailable(c, group); err != nil {
		return err
	}
	return c.With(client.Groups, args[0], disk.ChangeGroup)
}

// moveTo moves an offline group to the named node. It repeats the request until the group has
// arrived, because only requests advance the time of a dry run.
func moveTo(c *client.Client, group *client.Object, args []string) error {
	const timeout = time.Minute
	move := func() error {
		now, _, err := ops.ReadPosition(group)
		if err != nil || names.Equal(now.Node, args[0]) {
			return err
		}
		return ops.MoveGroup(0)(c, group, args)
	}
	for end := time.Now().Add(timeout); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if err := group.WhenIdle(time.Until(end), move); !errors.Is(err, client.Pending) {
			return err
		}
	}
	return exit.Errorf(exit.Failure, "it has not reached %s, which has its disks, within %v", args[0], timeout)
}
