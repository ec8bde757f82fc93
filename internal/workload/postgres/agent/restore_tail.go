package agent

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgwal"
)

// This file keeps a part of a later transaction out of a restore. PostgreSQL replays up to the
// first commit after the target. A rollback undoes what lies between, except for a few statements
// such as DROP DATABASE. If one of those was replayed, the restore is repeated, and stops at the
// last commit.

var errPartReplayed = errors.New("a part of a later transaction was replayed")

var redoDone = regexp.MustCompile(`redo done at ([0-9A-F]+/[0-9A-F]+)`)

// checkTail reads the replayed WAL backwards, up to its last commit.
func (r *restoration) checkTail(ctx context.Context, end replayEnd) error {
	done := redoDone.FindStringSubmatch(end.log)
	if r.target.IsEnd() || r.lastWhole != nil || done == nil {
		return nil
	}
	scratch := r.dir.Below("pgsql_tmp.tail")
	if err := scratch.Renew(); err != nil {
		return finalError{err}
	}
	replayed, _ := r.tool.Work.Read("replayed") // the replay has succeeded, so it exists
	tail, err := pgwal.ReadTail(ctx, scratch, r.control, strings.Fields(replayed), postgres.ParseLSN(done[1]), func(name, to string) error {
		return r.fetchSegment(ctx, name, to)
	})
	if err = errors.Join(err, scratch.Discard()); err != nil {
		return finalError{fmt.Errorf("read the end of the replayed WAL: %w", err)}
	}
	if !tail.Lasting {
		return nil
	}
	r.s.log("%v, so the restore is repeated up to the last commit", errPartReplayed)
	r.lastWhole = &tail.Commit
	return errPartReplayed
}

func (r *restoration) fetchSegment(ctx context.Context, name, to string) error {
	p, said, err := r.tool.Launch(r.s.env.Scope(), "archive-get", name, to)
	if err != nil {
		return err
	}
	return said.Explain(r.watch(ctx, p, func() string { return "looking for the last commit in " + name }), r.source)
}
