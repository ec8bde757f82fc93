package engine

import "clusd/resmon/types"

// ErrUnknownType is wrapped by the error of FindType if this node has no file for the type.
var ErrUnknownType = types.ErrUnknownType
