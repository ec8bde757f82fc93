package ndr

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
)

// vocabulary is what a tag may hold, for error messages. A tag is
// `ndr:"a,b,c"`; in full:
//
//	(none)      on a string: a [string] parameter behind a reference pointer, no referent id.
//	            On a slice in a nested struct: the conformant array at the struct's end.
//	unique      a unique pointer: nil is NULL on *T, *string and []T. A string without * is never
//	            encoded as NULL, and NULL decodes to "".
//	ptr         a full pointer: as unique, but a referent id seen before in the stub is refused.
//	            Implied for no field: elements of []*T and [N]*T are unique pointers.
//	size=F      the max count is sibling field F: of a slice its length (unless len= too), of a string
//	            its room with the NUL. A decoded max count must equal F; where F is not on the wire
//	            (tagged -, or of another version) decoding sets it.
//	len=F       the actual count is F, likewise; the offset is 0.
//	elem=unique the elements of a []string are unique pointers.
//	ascii       one-byte chars; bytes over 0x7F are U+0080 to U+00FF.
//	max=N       [string] char a[N]: varying, not conformant.
//	-           not on the wire.
//	v2, v3      on the wire only for major version 2 or 3.
//	status      the field of the Win32 result; nothing to this package.
//
// A NULL pointer counts as size and length 0, both ways.
const vocabulary = "unique, ptr, size=F, len=F, elem=unique, ascii, max=N, -, v2, v3, status"

type tag struct {
	ptr         pointer
	size, len   string
	max         int
	elemUnique  bool
	ascii, skip bool
	version     uint16
}

func parseTag(f reflect.StructField) (tag, error) {
	var t tag
	text, ok := f.Tag.Lookup("ndr")
	if !ok {
		return t, nil
	}
	seen := make(map[string]bool)
	for item := range strings.SplitSeq(text, ",") {
		key, arg, _ := strings.Cut(item, "=")
		if seen[key] {
			return t, fmt.Errorf("%q twice in its tag", key)
		}
		seen[key] = true
		switch {
		case item == "unique" && t.ptr == noPointer:
			t.ptr = uniquePointer
		case item == "ptr" && t.ptr == noPointer:
			t.ptr = fullPointer
		case key == "size" && arg != "":
			t.size = arg
		case key == "len" && arg != "":
			t.len = arg
		case item == "elem=unique":
			t.elemUnique = true
		case item == "ascii":
			t.ascii = true
		case key == "max":
			n, err := strconv.ParseUint(arg, 10, 16)
			if err != nil || n == 0 {
				return t, fmt.Errorf("max=%s is not a count of 1 to 65535", arg)
			}
			t.max = int(n)
		case item == "-":
			t.skip = true
		case item == "v2" && t.version == 0:
			t.version = 2
		case item == "v3" && t.version == 0:
			t.version = 3
		case item == "status":
		default:
			return t, fmt.Errorf("tag %q: %q is not one of %s", text, item, vocabulary)
		}
	}
	return t, nil
}
