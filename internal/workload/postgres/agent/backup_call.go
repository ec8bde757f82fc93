package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"regexp"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/backup"
	"clusd/internal/workload/postgres/pgclient"
)

// This file decodes a postgres.BackupCall, and encodes its answer.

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
		if s == nil {
			return backup.Serve(ctx, call, nil)
		}
		return backup.Serve(ctx, call, s.backups)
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
	ctx, cancel := context.WithTimeout(ctx, postgres.BackupCallTime-pgclient.AskTime)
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
