package checkpoint

import (
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// labelAttribute is the extended attribute that holds a file's SELinux label.
const labelAttribute = "security.selinux"

// Limits on labels, which must fit in the database value beside the largest checkpoint. A file
// whose label exceeds them is stored without it.
const (
	maxLabelBytes = 256
	maxLabels     = 32 // different ones in a checkpoint
)

// labelOf returns the SELinux label of a file, or "" if it has none.
func labelOf(f *os.File) string {
	var label [maxLabelBytes]byte
	n, err := unix.Getxattr(procPath(f), labelAttribute, label[:])
	if err != nil {
		return ""
	}
	return string(label[:n])
}

// setLabel gives an open file its stored label. That fails if this node's policy lacks the label,
// or if the mount has one label for all files. The file then keeps the label that the node gave it.
func (f *file) setLabel(w *os.File) {
	if f.label != "" {
		_ = unix.Setxattr(procPath(w), labelAttribute, []byte(f.label), 0)
	}
}

// withLocalLabels returns a copy of want, in which a file without a label has the one of the file
// that it replaces. Earlier releases and nodes without SELinux store no labels.
func withLocalLabels(want, have []file) []file {
	local := map[string]string{}
	for _, f := range have {
		local[f.Name] = f.label
	}
	want = slices.Clone(want)
	for i, f := range want {
		if f.label == "" {
			want[i].label = local[f.Name]
		}
	}
	return want
}

// labels is the stored form of labels. It maps each one to the indexes of its files.
type labels map[string][]uint

func labelsOf(files []file) labels {
	l := labels{}
	for i, f := range files {
		if f.label != "" && (len(l) < maxLabels || l[f.label] != nil) {
			l[f.label] = append(l[f.label], uint(i))
		}
	}
	return l
}

// assign is the inverse of labelsOf.
func (l labels) assign(files []file) {
	for label, indexes := range l {
		for _, i := range indexes {
			if i < uint(len(files)) {
				files[i].label = label
			}
		}
	}
}

// relabelled reports whether a file has a label that its stored copy lacks. Both lists must
// have the same files. Marks do not cover labels, because their format is fixed.
func relabelled(here, stored []file) bool {
	return !slices.EqualFunc(here, stored, func(h, s file) bool { return h.label == "" || h.label == s.label })
}
