package pb

import (
	"google.golang.org/protobuf/proto"
)

// HasUnknown reports whether a message has fields that this version does not know.
func HasUnknown(m proto.Message) bool { return len(m.ProtoReflect().GetUnknown()) > 0 }
