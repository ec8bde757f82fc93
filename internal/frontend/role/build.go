package role

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"clusd/internal/api/bulk"
	"clusd/internal/api/control"
	"clusd/internal/api/fileserver"
	"clusd/internal/api/names"
	"clusd/internal/api/units"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// Builder creates one role. Only Spec needs to be set.
type Builder struct {
	Spec
	share *firstShare // set by NewFileServer

	storage   storage
	warnings  []string
	steps     []step // the first one creates the new resources, with their group if that is new
	done      int
	firstDisk int // the number of steps before one takes a disk
}

// step is a change that is safe to retry.
type step func(*client.Client) error

// Build creates the role, does not start it, and returns the name of its group. After a lost
// connection, another call continues the work. A refusal leaves nothing behind, unless the error
// says so.
func (b *Builder) Build(c *client.Client) (string, error) {
	if c.InDryRun() {
		defer func(spec Spec) { b.Spec, b.steps, b.done = spec, nil, 0 }(b.Spec) // the real run may follow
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
	return b.groupName(), nil
}

// Warnings returns what Build has found that does not forbid the role.
func (b *Builder) Warnings() []string { return b.warnings }

func (b *Builder) groupName() string { return cmp.Or(b.storage.group, b.Name) }

// giveUp deletes the new group, unless a disk may be in it or the work can continue.
func (b *Builder) giveUp(c *client.Client, cause error) error {
	if b.done == 0 || !client.Unready(cause) && b.hasNoDisk(c) && c.With(client.Groups, b.Name, c.DeleteWhole) == nil {
		return cause
	}
	return fmt.Errorf("the role %q was created, but is incomplete: %w", b.Name, cause)
}

// hasNoDisk reports whether the group is known to hold nothing that was there before.
func (b *Builder) hasNoDisk(c *client.Client) bool {
	if b.storage.group != "" || b.done > b.firstDisk {
		return false
	}
	if b.done < b.firstDisk {
		return true
	}
	group, _, err := readResource(c, b.storage.spare[0])
	return err == nil && !names.Equal(group.Name, b.Name)
}

func (b *Builder) plan(c *client.Client) (err error) {
	if err = b.check(); err != nil {
		return err
	}
	if err = b.chooseName(c); err != nil {
		return err
	}
	if b.storage, err = b.findStorage(c); err != nil {
		return err
	}
	node, err := checkDisks(c, b.storage.spare)
	if err != nil {
		return err
	}
	objects, err := b.objects(c)
	if err != nil {
		return err
	}
	if b.Kind == FileServer {
		if err = b.checkNodes(c); err != nil {
			return cmp.Or(checkObjects(c, objects), err) // the cluster's own refusals can name the other holder
		}
	}
	kind := kinds[b.Kind]
	b.warnings = append(b.warnings, units.Warnings(kind.mainType, kind.property, b.Runs)...)
	b.addSteps(objects, node)
	return nil
}

// checkObjects returns the first objection to the properties of new objects.
func checkObjects(c *client.Client, objects []bulk.Object) error {
	var problems []bulk.Problem
	if err := ops.Call(c, control.CheckObjects, bulk.CheckRequest{Objects: objects}, &problems); err != nil || len(problems) == 0 {
		return err
	}
	return exit.Usagef("%s %q: %s", problems[0].Class, problems[0].Name, problems[0].Reason)
}

// addSteps lists the changes. node is that of the disks from Available Storage, if they are online.
func (b *Builder) addSteps(objects []bulk.Object, node string) {
	class := client.Groups
	if b.storage.group != "" {
		class = client.Resources
	}
	b.steps = []step{ops.Creator(class, objects...)}
	if node != "" {
		b.add(client.Groups, b.Name, moveTo, node)
	}
	for _, path := range b.Checkpoints {
		b.add(client.Resources, b.mainName(), ops.AddCheckpoint(), path)
	}
	b.firstDisk = len(b.steps)
	for _, disk := range b.storage.spare {
		b.add(client.Resources, disk, joinGroup, b.Name)
		if b.Kind != Server {
			depend := ops.WithOther(win32.ErrDependencyAlreadyExists, client.Resources, (*client.Object).AddDependency)
			b.add(client.Resources, b.mainName(), depend, disk)
		}
	}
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

// objects returns the new resources, after their group if that is new.
func (b *Builder) objects(c *client.Client) ([]bulk.Object, error) {
	subnets, err := readSubnets(c)
	if err != nil {
		return nil, err
	}
	resources, err := b.resources(subnets)
	if err != nil {
		return nil, err
	}
	if b.share != nil {
		resources = append(resources, b.shareResource())
	}
	var objects []bulk.Object
	if b.storage.group == "" {
		objects = append(objects, bulk.Object{Ref: bulk.Ref{Class: bulk.ClassGroup, Name: b.Name}, GroupType: uint32(b.Kind)})
	}
	for _, r := range slices.Concat(b.storage.created, resources) {
		o := r.object(b.groupName())
		if r.kind == kinds[b.Kind].mainType {
			o.Dependencies = slices.AppendSeq(o.Dependencies, slices.Chunk(b.storage.present, 1))
			if b.hasOwnUsers() {
				r.settings = append(r.settings, fileserver.OwnUsers+"=1")
			}
		}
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
	for _, disk := range disks {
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
