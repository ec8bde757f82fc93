package agent

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/rule"
)

// This file lists the directories with earlier data, and returns to one.

// shelf is the directories of one node that do not have the present data.
type shelf struct {
	data   pgdata.Directory
	config *config
	record rule.Record
}

// directories returns the kept ones. It adds the data directory while that has an earlier epoch, as
// it does until the copy of new data is complete.
func (h shelf) directories() []pgdata.Directory {
	list := h.data.AllKept()
	if h.hasEarlierEpoch() {
		list = append(list, h.data)
	}
	return list
}

// hasEarlierEpoch judges the data directory.
func (h shelf) hasEarlierEpoch() bool {
	m, err := h.data.Marker()
	isMember := err == nil && m.ID != ""
	return isMember && m.Epoch != h.record.Epoch && m.Member != h.record.Primary
}

// list examines each directory. With sizes, it reads the size of every file.
func (h shelf) list(ctx context.Context, sizes bool) (list []postgres.KeptDirectory) {
	for _, d := range h.directories() {
		kept := h.examine(ctx, d)
		if sizes && kept.Fault == "" {
			kept.Bytes = d.Below("base").Size()
		}
		list = append(list, kept)
	}
	return list
}

func (h shelf) examine(ctx context.Context, d pgdata.Directory) postgres.KeptDirectory {
	m, err := d.Marker()
	kept := postgres.KeptDirectory{Path: d.Path(), State: stateOf(m, d), Member: m.ID, Major: d.Major()}
	if info, missing := os.Stat(d.Below("global/pg_control").Path()); missing == nil {
		kept.Written = info.ModTime().UTC().Truncate(time.Second)
	}
	var end pgwal.End
	if err == nil {
		end, err = h.readEnd(ctx, d, m)
	}
	if err != nil {
		kept.Fault = err.Error()
	}
	kept.Complete = err == nil && h.record.IsComplete(m.Epoch, m.Member, end.Point)
	return kept
}

func (h shelf) readEnd(ctx context.Context, d pgdata.Directory, m pgdata.Marker) (pgwal.End, error) {
	if !memberID.MatchString(m.ID) || m.Node != h.config.node || d.Major() == 0 {
		return pgwal.End{}, errors.New("it is incomplete, or has run without the cluster")
	}
	with, err := pgdata.FindPrograms(d.Owner(), h.config.bin, d.Major())
	if err != nil {
		return pgwal.End{}, fmt.Errorf("its node cannot run it: %w", err)
	}
	control, err := pgwal.ReadControlFile(d.Owner(), with, d.Path())
	if err != nil {
		return pgwal.End{}, err
	}
	return pgwal.ReadEnd(ctx, d, control, 0)
}

// stateOf returns the ID of a directory's state. One that has left its epoch is a state of its own.
func stateOf(m pgdata.Marker, d pgdata.Directory) string {
	own := sha256.Sum256([]byte(m.ID + d.Path()))
	return postgres.StateID(cmp.Or(m.Epoch, hex.EncodeToString(own[:])))
}

// find returns the directory that an undo has ordered. An order of release 0.5.0 names none, and
// means the data that was replaced last.
func (h shelf) find(ctx context.Context, order rule.Replacement) (pgdata.Directory, error) {
	for _, d := range h.directories() {
		m, err := d.Marker()
		isLast := order.Member == "" && h.record.Before != nil && m.Epoch == h.record.Before.Epoch
		isNamed := m.ID != "" && m.ID == order.Member
		if err != nil || !isLast && !isNamed {
			continue
		}
		if kept := h.examine(ctx, d); kept.Complete || kept.Fault == "" && order.Force {
			return d, nil
		}
	}
	return pgdata.Directory{}, errors.New("the node lacks a complete directory of that data")
}

// shelfOf returns the shelf for a task.
func shelfOf(data pgdata.Directory, now *situation) shelf {
	return shelf{data, now.config, *cmp.Or(now.Record, &rule.Record{})}
}

// takeBack names a directory with earlier data as the new data. It changes no file, so an
// interruption cannot cost that directory. The member enters its new epoch like one whose promotion
// was forced.
func (h shelf) takeBack(ctx context.Context, order rule.Replacement) (newData, error) {
	kept, err := h.find(ctx, order)
	if err != nil {
		return newData{}, err
	}
	m, err := kept.Marker()
	if err = cmp.Or(err, pgdata.CheckUnused(kept)); err != nil {
		return newData{}, err
	}
	return newData{
		Data:   rule.Data{Member: m.Member, System: m.System, Major: kept.Major(), Epoch: pgdata.NewID()},
		detail: fmt.Sprintf("it has returned to %s, of PostgreSQL %d", kept.Path(), kept.Major()),
	}, nil
}

// disableSubscriptions runs when the data of an undo first becomes the primary. The replaced data
// may have confirmed changes that this data lacks, so its subscriptions would go on with a gap.
func disableSubscriptions(ctx context.Context, c *pgclient.Session) error {
	_, err := c.Rows(ctx, "set local synchronous_commit = local; update pg_subscription set subenabled = false where subenabled")
	return err
}

// disposeOfStaged gives up what an interrupted restore, upgrade or copy has left beside a member. It
// runs before the loop starts, and leaves the deletion to runErrands.
func (s *supervisor) disposeOfStaged() {
	if s.self.ID == "" {
		return
	}
	if err := os.Rename(s.dir.Path()+pgdata.StagedEnding, s.dir.Path()+pgdata.DisposableEnding+pgdata.NewID()); pgdata.IgnoreMissing(err) != nil {
		s.log("failed to remove an incomplete copy: %v", err)
	}
}
