//go:build system || long

package rpcfuzz

import (
	"encoding/binary"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"unicode/utf16"

	"clusd/msrpc/ndr"
	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// generator generates arguments from its seed and from the handles that the server returned.
type generator struct {
	*rand.Rand
	handles map[reflect.Type][]ndr.Handle // open ones, by the type of their fields
}

// names holds names of existing, deleted and impossible objects. None of them means anything
// outside the cluster, because resources with these values as properties really run.
var names = []string{
	"", "Fuzz", "Fuzz 1", "Fuzz 2", "fuzz 2", "Cluster Group", "Available Storage", "Cluster Name", "NODE1", "node2", "NODE3", "4", "DEMO",
	"Generic Script", "Generic Application", "Cluster Network 1", `\`, `a\b`, `..`, "Name", "Description", "Comment", "{", "ä€𝄞\u202e", "\t%s%n",
	strings.Repeat("x", 255), strings.Repeat("y", 70000), strings.Repeat(`k\`, 600), "([00000000-0000-0000-0000-000000000000])",
}

var numbers = []uint64{0, 1, 2, 3, 4, 7, 8, 16, 255, 256, 4096, 65535, 1 << 20, 1<<31 - 1, 1 << 31, 1<<32 - 1, 1 << 40, 1<<64 - 1}

func pick[T any](g *generator, list []T) T { return list[g.IntN(len(list))] }

// fill generates the fields of a request, then sets the counts that NDR requires to match them.
func (g *generator) fill(v reflect.Value) {
	for i := range v.NumField() {
		g.value(v.Field(i))
	}
	for i := range v.NumField() {
		for item := range strings.SplitSeq(v.Type().Field(i).Tag.Get("ndr"), ",") {
			if what, count, ok := strings.Cut(item, "="); ok && (what == "size" || what == "len") {
				if f := v.FieldByName(count); f.CanUint() {
					f.SetUint(uint64(length(v.Field(i))))
				}
			}
		}
	}
}

// length returns the element count of an array, or the buffer size of a string.
func length(v reflect.Value) int {
	if v.Kind() == reflect.Pointer {
		if v.IsNil() {
			return 0
		}
		v = v.Elem()
	}
	if v.Kind() == reflect.String {
		return len(utf16.Encode([]rune(v.String()))) + 1
	}
	return v.Len()
}

func (g *generator) value(v reflect.Value) {
	switch t := v.Type(); {
	case t.Kind() == reflect.Array && t.ConvertibleTo(reflect.TypeFor[ndr.Handle]()):
		if open := g.handles[t]; len(open) > 0 && g.IntN(20) > 0 {
			v.Set(reflect.ValueOf(pick(g, open)).Convert(t))
		}
	case v.CanUint():
		n := pick(g, numbers)
		if g.IntN(3) == 0 {
			n = uint64(g.IntN(100))
		}
		v.SetUint(n & (1<<(8*t.Size()) - 1))
	case v.CanInt():
		v.SetInt(int64(int32(pick(g, numbers))) << 1 >> 1 & (1<<(8*t.Size()-1) - 1))
	case t.Kind() == reflect.String:
		v.SetString(pick(g, names))
	case t == reflect.TypeFor[[]byte]():
		v.SetBytes(g.buffer())
	case t.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(t, g.IntN(4), 4))
		for i := range v.Len() {
			g.value(v.Index(i))
		}
	case t.Kind() == reflect.Pointer:
		if g.IntN(5) > 0 {
			v.Set(reflect.New(t.Elem()))
			g.value(v.Elem())
		}
	case t.Kind() == reflect.Struct:
		g.fill(v)
	case t.Kind() == reflect.Array:
		for i := range v.Len() {
			g.value(v.Index(i))
		}
	}
}

var properties = []string{
	"Name", "Type", "Description", "RestartAction", "RestartPeriod", "RestartThreshold", "PersistentState", "Priority", "LooksAlivePollInterval",
	"PendingTimeout", "FailoverThreshold", "AntiAffinityClassNames", "SeparateMonitor", "Nonsense", "",
}

// buffer returns a property list, a string, or random bytes.
func (g *generator) buffer() []byte {
	var b []byte
	switch g.IntN(4) {
	case 0:
		return nil
	case 1:
		b = make([]byte, g.IntN(300))
		for i := range b {
			b[i] = byte(g.Uint32())
		}
		return b
	case 2:
		for _, u := range utf16.Encode([]rune(pick(g, names) + "\x00")) {
			b = binary.LittleEndian.AppendUint16(b, u)
		}
		return b
	}
	list := make([]proplist.Property, g.IntN(4))
	for i := range list {
		s, data := proplist.SyntaxDWord, binary.LittleEndian.AppendUint32(nil, uint32(pick(g, numbers)))
		if g.IntN(2) == 0 {
			s, data = proplist.SyntaxSZ, nil
			for _, u := range utf16.Encode([]rune(pick(g, names) + "\x00")) {
				data = binary.LittleEndian.AppendUint16(data, u)
			}
		}
		list[i] = proplist.One(pick(g, properties), s, data)
	}
	return g.corrupt(proplist.Append(nil, list))
}

// corrupt occasionally corrupts and truncates b.
func (g *generator) corrupt(b []byte) []byte {
	if len(b) == 0 || g.IntN(4) > 0 {
		return b
	}
	for range 1 + g.IntN(4) {
		b[g.IntN(len(b))] ^= byte(1 << g.IntN(8))
	}
	return b[:len(b)-g.IntN(min(len(b), 9))]
}

// readNode is a read-only node handle.
type readNode ndr.Handle

// unevictable returns a handle that ApiEvictNode must reject: a read-only or closed node handle, or
// a handle of another type.
func (g *generator) unevictable() (h wire.HNode) {
	if list := g.handles[pick(g, []reflect.Type{reflect.TypeFor[readNode](), reflect.TypeFor[wire.HGroup]()})]; len(list) > 0 {
		h = wire.HNode(pick(g, list))
	}
	return h
}

// keep remembers the handles in a response. It keeps key handles only under the fuzzer's own key,
// because writing to the cluster's keys destroys the cluster, as it does on Windows.
func (g *generator) keep(in, out reflect.Value) {
	const most, genericRead = 30, 1 << 31
	for i := range out.NumField() {
		f := out.Field(i)
		if f.Kind() != reflect.Array || !f.Type().ConvertibleTo(reflect.TypeFor[ndr.Handle]()) || f.IsZero() {
			continue
		}
		if f.Type() == reflect.TypeFor[wire.HKey]() && !hasKey(in.Type()) {
			continue
		}
		kinds := []reflect.Type{f.Type(), reflect.TypeFor[wire.HGeneric]()} // HGeneric accepts any object
		if node, ok := out.Interface().(wire.OpenNodeExOut); ok && node.GrantedAccess == genericRead {
			kinds = append(kinds, reflect.TypeFor[readNode]())
		}
		for _, t := range kinds {
			list := append(g.handles[t], f.Convert(reflect.TypeFor[ndr.Handle]()).Interface().(ndr.Handle))
			g.handles[t] = list[max(0, len(list)-most):]
		}
	}
}

// forget usually drops the handles that a request has closed. It keeps some, to test closed
// handles.
func (g *generator) forget(in reflect.Value) {
	for i := range in.NumField() {
		if t := in.Field(i).Type(); g.handles[t] != nil && g.IntN(10) > 0 {
			closed := in.Field(i).Convert(reflect.TypeFor[ndr.Handle]()).Interface().(ndr.Handle)
			g.handles[t] = slices.DeleteFunc(g.handles[t], func(h ndr.Handle) bool { return h == closed })
		}
	}
}

func hasKey(in reflect.Type) bool {
	for i := range in.NumField() {
		if in.Field(i).Type == reflect.TypeFor[wire.HKey]() {
			return true
		}
	}
	return false
}
