package container

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// A path of any spelling is read back, and no other line counts as an anonymous volume.
func FuzzAnonymousVolumes(f *testing.F) {
	f.Add("/my \"data\"\n", "WARN[0000] no cgroups")
	f.Fuzz(func(t *testing.T, path, warning string) {
		const line = "volume:%q%q%q\n"
		out := fmt.Sprintf(line+line+line, "", "/srv", "/a", "named", "/v", "/b", strings.Repeat("a", 64), path, "/c")
		if got, named := parseVolumes(out); !slices.Equal(got, []volume{{path, "/c"}}) || len(named) != 1 {
			t.Errorf("%q", got)
		}
		if got, _ := parseVolumes(warning); len(got) > strings.Count(warning, "volume:") {
			t.Errorf("%q", got)
		}
	})
}
