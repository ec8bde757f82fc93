package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/backrest"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/task"
)

// This file answers a postgres.BackupCall.

// OrderWait is how long a call waits for a backup before it answers that the backup is pending.
const OrderWait = 5 * time.Second

// Serve carries out a call. s is nil unless a running instance is asked.
func Serve(ctx context.Context, call postgres.BackupCall, s *Service) (answer postgres.BackupAnswer, err error) {
	if call.Repository.Location == "" {
		return answer, errors.New("the database has no repository")
	}
	owner, err := pgdata.FindAccount(cmp.Or(call.User, postgres.DefaultUser))
	if err != nil {
		return answer, err
	}
	b := backrest.Tool{Work: pgdata.NewDirectory(string(pgdata.RunDirectoryOf("call-"+pgdata.NewID())), owner), Repository: call.Repository}
	defer os.RemoveAll(b.Work.Path()) //nolint:errcheck // it ends with a reboot at the latest
	if err = cmp.Or(b.Work.Renew(), b.Prepare(ctx, majorToProve(call, owner, s))); err != nil {
		return answer, err
	}
	switch call.Action { //nolint:exhaustive // only the type answers ReadProperties
	case postgres.WriteProof:
		return postgres.BackupAnswer{Encrypts: true}, writeProof(ctx, b, call, s)
	case postgres.ReadProofs:
		return answer, readProofs(ctx, b, call)
	case postgres.RemoveProofs:
		return answer, b.RemoveTree(ctx, proofDirectory(call))
	case postgres.ListBackups:
		c, unread := b.Catalog(ctx)
		if unread == nil && c.Backups == nil {
			unread = s.checkOwner(ctx, b)
		}
		return postgres.BackupAnswer{Backups: c.Backups}, unread
	case postgres.BackUpNow:
		return s.orderBackup(call)
	case postgres.FlushArchive:
		return answer, s.flushArchive(ctx)
	}
	return answer, fmt.Errorf("this version of clusd lacks the action %q", call.Action)
}

// majorToProve returns the version of PostgreSQL that pgBackRest must know, or 0 for any.
func majorToProve(call postgres.BackupCall, owner *pgdata.Account, s *Service) int {
	switch {
	case call.Action != postgres.WriteProof:
		return 0
	case s != nil:
		return s.situation().Programs.Major
	}
	found, _ := pgdata.FindPrograms(owner, call.BinDirectory, 0) // the survey reports their lack
	return found.Major
}

// checkOwner refuses a repository that is another database's, or has vanished. s may be nil.
func (s *Service) checkOwner(ctx context.Context, b backrest.Tool) error {
	if s == nil {
		return nil
	}
	now, l := s.situation(), s.ledger.Load()
	if !now.RunsMember() {
		return nil
	}
	self, err := s.identity(now)
	if place := b.Repository.Place(); err == nil {
		_, err = b.Admit(ctx, self, l != nil && l.Place == place && s.instance.Settings().Repository.Place() == place)
	}
	return err
}

// All nodes write into one new directory, which also shows whether their accounts can share files.
func proofDirectory(call postgres.BackupCall) string { return "clusd-proof-" + call.Token }

func proofFile(call postgres.BackupCall, node string) string {
	return fmt.Sprintf("%s/%x", proofDirectory(call), strings.ToLower(node))
}

func writeProof(ctx context.Context, b backrest.Tool, call postgres.BackupCall, s *Service) error {
	if err := s.checkOwner(ctx, b); err != nil {
		return err
	}
	if _, err := b.Catalog(ctx); err != nil { // it needs the right passphrase
		return err
	}
	return b.Write(ctx, proofFile(call, call.Node), "proof")
}

func readProofs(ctx context.Context, b backrest.Tool, call postgres.BackupCall) error {
	for _, node := range call.Nodes {
		if text, err := b.Read(ctx, proofFile(call, node)); err != nil || text == "" {
			return cmp.Or(err, fmt.Errorf("it does not see what %s has written to %s: all nodes must share it", node, b.Repository.Location))
		}
	}
	return nil
}

// orderBackup asks the scheduler for a backup, or for the result of the order with the same token.
func (s *Service) orderBackup(call postgres.BackupCall) (postgres.BackupAnswer, error) {
	if s == nil {
		return postgres.BackupAnswer{}, errNotPrimary
	}
	order := &backupOrder{full: call.Full, done: make(chan struct{})}
	if placed, ok := s.orders.Load(call.Token); ok {
		order = placed.(*backupOrder)
	} else if s.order.CompareAndSwap(nil, order) { // otherwise a later call places it
		s.orders.Store(call.Token, order)
		s.changes.Notify()
	}
	select {
	case <-order.done:
		s.orders.Delete(call.Token)
		return postgres.BackupAnswer{Backups: []postgres.Backup{order.backup}}, order.err
	case <-time.After(OrderWait):
		return postgres.BackupAnswer{Pending: true}, nil
	}
}

// flushArchive commits and archives a transaction. A recovery knows that it has reached a time only
// when it meets a later commit.
func (s *Service) flushArchive(ctx context.Context) error {
	if s == nil || !s.situation().Primary {
		return errNotPrimary
	}
	c := s.instance.LocalSession()
	defer c.Close()
	row, err := c.Row(ctx, 1, `begin; set local synchronous_commit = local; select txid_current(); commit;
		select pg_walfile_name(pg_switch_wal() - 1)`)
	if err != nil {
		return fmt.Errorf("end the current segment of WAL: %w", err)
	}
	for ; ctx.Err() == nil; task.Pause(ctx, task.QuickTick) {
		if l := s.ledger.Load(); l != nil && l.Archived > row[0] {
			return nil
		}
	}
	return errors.New("its latest WAL has not reached the archive")
}
