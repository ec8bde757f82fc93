package pb

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// numbers lists the fields and enumeration values of a file: what a stored record depends on.
func numbers(messages protoreflect.MessageDescriptors, enums protoreflect.EnumDescriptors) (list []string) {
	for i := range messages.Len() {
		m := messages.Get(i)
		for j := range m.Fields().Len() {
			f := m.Fields().Get(j)
			list = append(list, fmt.Sprintf("%s %d %s %s %s", m.FullName(), f.Number(), f.Cardinality(), f.Kind(), f.Name()))
		}
		list = append(list, numbers(m.Messages(), m.Enums())...)
	}
	for i := range enums.Len() {
		e := enums.Get(i)
		for j := range e.Values().Len() {
			list = append(list, fmt.Sprintf("%s %d %s", e.FullName(), e.Values().Get(j).Number(), e.Values().Get(j).Name()))
		}
	}
	return list
}

// Databases and nodes of earlier versions hold records of these numbers. Lines are only ever added
// to the file.
func TestNumbersAreAppendOnly(t *testing.T) {
	b, err := os.ReadFile("testdata/numbers.txt")
	if err != nil {
		t.Fatal(err)
	}
	old := strings.Split(strings.TrimSpace(string(b)), "\n")
	now := numbers(File_pb_clusdb_proto.Messages(), File_pb_clusdb_proto.Enums())
	for _, line := range old {
		if !slices.Contains(now, line) {
			t.Errorf("changed or gone: %s", line)
		}
	}
	for _, line := range now {
		if !slices.Contains(old, line) {
			t.Errorf("new, to be added to testdata/numbers.txt: %s", line)
		}
	}
}
