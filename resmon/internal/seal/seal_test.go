package seal

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"clusd/resmon/types"
)

func role(password string) types.Resource {
	instance := &types.Resource{Properties: types.Properties{"Password": password, "User": "app"}, Secrets: []string{"Password"}}
	return types.Resource{Clone: &types.Clone{Instance: instance}}
}

func TestOnlyTheKeyOpensSecrets(t *testing.T) {
	dir := t.TempDir()
	files := keyFiles{dir + "/missing/key", dir + "/key"}
	given := role("open sesame")
	sealed, err := files.seal(given)
	if err != nil {
		t.Fatal(err)
	}
	if text := fmt.Sprintf("%s", sealed.Clone.Instance.Properties); strings.Contains(text, "sesame") || Needed(&sealed) {
		t.Errorf("the secret is readable: %q", text)
	}
	if want := role("open sesame"); !reflect.DeepEqual(given, want) || !reflect.DeepEqual(files.open(sealed), want) {
		t.Errorf("the original has %v, and the opened copy %v", given.Clone.Instance, files.open(sealed).Clone.Instance)
	}
	nextBoot := keyFiles{dir + "/next"}
	if _, err = nextBoot.ensure(); err != nil {
		t.Fatal(err)
	}
	if got := nextBoot.open(sealed); !reflect.DeepEqual(got, role("")) {
		t.Errorf("with another key: %v", got.Clone.Instance)
	}
}

func TestReadableKeyIsRefused(t *testing.T) {
	files := keyFiles{t.TempDir() + "/key"}
	_, err := files.ensure()
	if err = errors.Join(err, os.Chmod(files[0], 0o644)); err != nil {
		t.Fatal(err)
	}
	if _, err = files.seal(role("secret")); err == nil || !strings.Contains(err.Error(), files[0]) {
		t.Errorf("got %v, want an error that names the file", err)
	}
	if _, err = files.seal(role("")); err != nil {
		t.Errorf("a resource without secrets needs no key: %v", err)
	}
}
