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
		if got := anonymousVolumes(out); !slices.Equal(got, []volume{{path, "/c"}}) {
			t.Errorf("%q", got)
		}
		if got := anonymousVolumes(warning); len(got) > strings.Count(warning, "volume:") {
			t.Errorf("%q", got)
		}
	})
}
