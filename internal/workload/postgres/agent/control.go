package agent

import (
	"context"
	"encoding/json"

	"clusd/internal/api/control"
	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/backup"
	"clusd/resmon/types"
	"clusd/resmon/types/address"
)

// Win32 codes of TypeControl.
const (
	statusBadFunction  = 1
	statusBadParameter = 87
)

// TypeControl implements control.SurveyPostgreSQL and control.CallPostgreSQLRepository.
func (code) TypeControl(ctx context.Context, sent uint32, in []byte) ([]byte, uint32) {
	if sent == control.CallPostgreSQLRepository {
		var asked postgres.BackupCall
		if json.Unmarshal(in, &asked) == nil && asked.Action == postgres.ReadProperties {
			return backup.AnswerReadProperties(ctx, asked), 0
		}
		return answerBackupCall(ctx, in, func(ctx context.Context, call postgres.BackupCall) (postgres.BackupAnswer, error) {
			return backup.Serve(ctx, call, nil)
		})
	}
	if sent != control.SurveyPostgreSQL {
		return nil, statusBadFunction
	}
	var r postgres.SurveyRequest
	if json.Unmarshal(in, &r) != nil {
		return nil, statusBadParameter
	}
	found := Survey(r.Clone, r.Node, types.Properties{
		postgres.PropPort: r.Port, postgres.PropDataDirectory: r.DataDirectory, postgres.PropBinDirectory: r.BinDirectory,
		postgres.PropUser: r.User, postgres.PropAdopt: r.Adopt, postgres.PropWALDirectory: r.WALDirectory,
	})
	if r.Address.IsValid() {
		holder, _ := address.Holder(ctx, r.Address) // the start of the address reports such an error
		found.AddressHolder = holder.String()
	}
	out, _ := json.Marshal(found) //nolint:errchkjson // all fields can be encoded
	return out, 0
}

// Control implements types.Controller.
func (i *instance) Control(ctx context.Context, sent uint32, in []byte) ([]byte, uint32) {
	switch sent {
	case control.CallPostgreSQLBackup:
		return i.answerBackupCall(ctx, in)
	case control.TestPostgreSQLRestore:
		return i.answerRestoreTest(in)
	case control.CallPostgreSQLReplace:
		return i.answerReplaceCall(ctx, in)
	case control.TryPostgreSQLSettings:
		return i.answerSettingsTrial(ctx, in)
	}
	return nil, statusBadFunction
}

// answerRestoreTest implements control.TestPostgreSQLRestore.
func (i *instance) answerRestoreTest(in []byte) ([]byte, uint32) {
	var call postgres.RestoreTest
	if json.Unmarshal(in, &call) != nil {
		return nil, statusBadParameter
	}
	out, err := json.Marshal(i.current().testRestore(call))
	if err != nil { // a time in the repository is out of range
		return nil, statusBadParameter
	}
	return out, 0
}
