package manifest

import (
	"strings"
	"testing"

	"clusd/internal/api/restypes"
	"clusd/resmon/types/all"
)

func TestBuiltInTypes(t *testing.T) {
	registry, err := all.New(all.Folders{})
	succeed(t, err)
	infos, err := registry.List(t.Context())
	succeed(t, err)
	for _, info := range infos {
		runs := !strings.HasPrefix(info.Unavailable, info.Name+" ") // the reason of a Windows-only type
		if restypes.Find(info.Name).BuiltIn != runs {
			t.Errorf("%s needs BuiltIn: %t in package restypes", info.Name, runs)
		}
	}
}
