package storage

import (
	"context"

	"clusd/resmon/types"
)

// TypeControl checks whether a path is usable for a witness. Of a UNC path it checks only the form,
// because the input has no credentials. Clients send this code to no other stepsType ([MS-CMRP]
// 3.1.4.3.2.23).
func (stepsType) TypeControl(ctx context.Context, code uint32, in []byte) ([]byte, uint32) {
	if code != types.ValidatePath {
		return nil, statusBadFunction
	}
	path, ok := types.WideText(in)
	if !ok {
		return nil, statusBadParameter
	}
	p := types.Properties{"SharePath": path}
	if checkWitness(p) != nil || witness(nil, types.Resource{Properties: p}).healthy(ctx) != nil {
		return nil, statusNotFound
	}
	return nil, statusOK
}
