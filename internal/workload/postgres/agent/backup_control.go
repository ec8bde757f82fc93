package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"

	"clusd/internal/api/postgres"
)

// This file answers a postgres.BackupCall.

// orderWait is how long a call waits for a backup before it answers that the backup is pending.
const orderWait = 5 * time.Second

var callToken = regexp.MustCompile(`^[A-Za-z0-9]{0,64}$`)

// answerBackupCall implements control.CallPostgreSQLBackup.
func (i *instance) answerBackupCall(ctx context.Context, in []byte) ([]byte, uint32) {
	return answerBackupCall(ctx, in, func(ctx context.Context, call postgres.BackupCall) (postgres.BackupAnswer, error) {
		s, c, err := i.configuration()
		if err != nil {
			return postgres.BackupAnswer{}, err
		}
		r, own := &call.Repository, c.backup.Repository
		if r.Location == "" {
			*r = own
		} else if r.Endpoint == own.Endpoint {
			r.AccessKey, r.SecretKey = cmp.Or(r.AccessKey, own.AccessKey), cmp.Or(r.SecretKey, own.SecretKey)
		}
		call.User, call.BinDirectory = c.user, c.bin
		return serveBackupCall(ctx, call, s)
	})
}

// configuration returns the supervisor, which may be nil, and the newest configuration.
func (i *instance) configuration() (*supervisor, *config, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if s := i.supervisor; s != nil {
		return s, s.latest.Load(), nil
	}
	c, err := configOf(i.resource)
	return nil, c, err
}

func answerBackupCall(
	ctx context.Context, in []byte, serve func(context.Context, postgres.BackupCall) (postgres.BackupAnswer, error),
) ([]byte, uint32) {
	var call postgres.BackupCall
	if json.Unmarshal(in, &call) != nil || !callToken.MatchString(call.Token) {
		return nil, statusBadParameter
	}
	ctx, cancel := context.WithTimeout(ctx, postgres.BackupCallTime-askTime)
	defer cancel()
	answer, err := serve(ctx, call)
	if err != nil {
		answer = postgres.BackupAnswer{Fault: err.Error()}
	}
	out, err := json.Marshal(answer)
	if err != nil { // a time in the repository is out of range
		return nil, statusBadParameter
	}
	return out, 0
}

// serveBackupCall carries out a call. s is nil unless a running instance is asked.
func serveBackupCall(ctx context.Context, call postgres.BackupCall, s *supervisor) (answer postgres.BackupAnswer, err error) {
	if call.Repository.Location == "" {
		return answer, errors.New("the database has no repository")
	}
	owner, err := findAccount(cmp.Or(call.User, postgres.DefaultUser))
	if err != nil {
		return answer, err
	}
	b := backRest{work: directory{string(runDirectoryOf("call-" + newID())), owner}, repository: call.Repository}
	defer os.RemoveAll(b.work.path) //nolint:errcheck // it ends with a reboot at the latest
	if err = cmp.Or(b.work.renew(), b.prepare(ctx, majorToProve(call, owner, s))); err != nil {
		return answer, err
	}
	switch call.Action { //nolint:exhaustive // only the type answers ReadProperties
	case postgres.WriteProof:
		return postgres.BackupAnswer{Encrypts: true}, b.writeProof(ctx, call, s)
	case postgres.ReadProofs:
		return answer, b.readProofs(ctx, call)
	case postgres.RemoveProofs:
		return answer, b.removeTree(ctx, proofDirectory(call))
	case postgres.ListBackups:
		c, unread := b.catalog(ctx)
		if unread == nil && c.backups == nil {
			unread = s.checkTenant(ctx, b)
		}
		return postgres.BackupAnswer{Backups: c.backups}, unread
	case postgres.BackUpNow:
		return s.orderBackup(call)
	case postgres.FlushArchive:
		return answer, s.flushArchive(ctx)
	}
	return answer, fmt.Errorf("this version of clusd lacks the action %q", call.Action)
}

// majorToProve returns the version of PostgreSQL that pgBackRest must know, or 0 for any.
func majorToProve(call postgres.BackupCall, owner *account, s *supervisor) int {
	switch {
	case call.Action != postgres.WriteProof:
		return 0
	case s != nil:
		return s.situation.Load().programs.major
	}
	found, _ := findPrograms(owner, call.BinDirectory, 0) // the survey reports their lack
	return found.major
}

// checkTenant refuses a repository that is another database's, or has vanished. s may be nil.
func (s *supervisor) checkTenant(ctx context.Context, b backRest) error {
	if s == nil {
		return nil
	}
	now, l := s.situation.Load(), s.backups.ledger.Load()
	if !runsMember(now) {
		return nil
	}
	self, err := s.tenancy(now)
	if place := b.repository.Place(); err == nil {
		_, err = b.admit(ctx, self, l != nil && l.Place == place && s.latest.Load().backup.Repository.Place() == place)
	}
	return err
}

// All nodes write into one new directory, which also shows whether their accounts can share files.
func proofDirectory(call postgres.BackupCall) string { return "clusd-proof-" + call.Token }

func proofFile(call postgres.BackupCall, node string) string {
	return fmt.Sprintf("%s/%x", proofDirectory(call), strings.ToLower(node))
}

func (b backRest) writeProof(ctx context.Context, call postgres.BackupCall, s *supervisor) error {
	if err := s.checkTenant(ctx, b); err != nil {
		return err
	}
	if _, err := b.catalog(ctx); err != nil { // it needs the right passphrase
		return err
	}
	return b.write(ctx, proofFile(call, call.Node), "proof")
}

func (b backRest) readProofs(ctx context.Context, call postgres.BackupCall) error {
	for _, node := range call.Nodes {
		if text, err := b.read(ctx, proofFile(call, node)); err != nil || text == "" {
			return cmp.Or(err, fmt.Errorf("it does not see what %s has written to %s: all nodes must share it", node, b.repository.Location))
		}
	}
	return nil
}

// orderBackup asks the scheduler for a backup, or for the result of the order with the same token.
func (s *supervisor) orderBackup(call postgres.BackupCall) (postgres.BackupAnswer, error) {
	if s == nil {
		return postgres.BackupAnswer{}, errNotPrimary
	}
	order := &backupOrder{full: call.Full, done: make(chan struct{})}
	if placed, ok := s.backups.orders.Load(call.Token); ok {
		order = placed.(*backupOrder)
	} else if s.backups.order.CompareAndSwap(nil, order) { // otherwise a later call places it
		s.backups.orders.Store(call.Token, order)
		s.changes.notify()
	}
	select {
	case <-order.done:
		s.backups.orders.Delete(call.Token)
		return postgres.BackupAnswer{Backups: []postgres.Backup{order.backup}}, order.err
	case <-time.After(orderWait):
		return postgres.BackupAnswer{Pending: true}, nil
	}
}

// flushArchive commits and archives a transaction. A recovery knows that it has reached a time only
// when it meets a later commit.
func (s *supervisor) flushArchive(ctx context.Context) error {
	if s == nil || !s.situation.Load().primary {
		return errNotPrimary
	}
	c := s.localSession()
	defer c.close()
	row, err := c.row(ctx, 1, `begin; set local synchronous_commit = local; select txid_current(); commit;
		select pg_walfile_name(pg_switch_wal() - 1)`)
	if err != nil {
		return fmt.Errorf("end the current segment of WAL: %w", err)
	}
	for ; ctx.Err() == nil; pause(ctx, quickTick) {
		if l := s.backups.ledger.Load(); l != nil && l.Archived > row[0] {
			return nil
		}
	}
	return errors.New("its latest WAL has not reached the archive")
}
