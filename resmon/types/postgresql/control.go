package postgresql

import (
	"context"
	"encoding/json"

	"clusd/internal/api/control"
	"clusd/internal/api/postgres"
	"clusd/resmon/types"
)

// Win32 codes of TypeControl.
const (
	statusBadFunction  = 1
	statusBadParameter = 87
)

// TypeControl implements control.SurveyPostgreSQL.
func (code) TypeControl(_ context.Context, sent uint32, in []byte) ([]byte, uint32) {
	if sent != control.SurveyPostgreSQL {
		return nil, statusBadFunction
	}
	var r postgres.SurveyRequest
	if json.Unmarshal(in, &r) != nil {
		return nil, statusBadParameter
	}
	out, _ := json.Marshal(Survey(r.Clone, r.Node, types.Properties{ //nolint:errchkjson // all fields can be encoded
		postgres.PropPort: r.Port, postgres.PropDataDirectory: r.DataDirectory, postgres.PropBinDirectory: r.BinDirectory,
		postgres.PropUser: r.User, postgres.PropAdopt: r.Adopt,
	}))
	return out, 0
}
