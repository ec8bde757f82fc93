package manifest

import (
	"slices"
	"strings"
	"testing"

	"clusd/resmon/types/all"
)

func TestBuiltInTypes(t *testing.T) {
	registry, err := all.New(all.Folders{})
	succeed(t, err)
	infos, err := registry.List(t.Context())
	succeed(t, err)
	var names []string
	for _, info := range infos {
		if !strings.HasPrefix(info.Unavailable, info.Name+" ") { // the reason of a Windows-only type
			names = append(names, info.Name)
		}
	}
	if slices.Sort(names); !slices.Equal(names, builtInTypes) {
		t.Errorf("clusd runs the types %q, but import knows %q", names, builtInTypes)
	}
}
