package registry

import (
	"encoding/binary"
	"errors"
	"slices"
	"unicode/utf16"
	"unicode/utf8"

	"clusd/internal/text/regname"
)

// EncodeSZ returns the data of a REG_SZ: UTF-16, little-endian, with the NUL. Unpaired surrogates
// in generalized UTF-8 are kept; other bad bytes become U+FFFD.
func EncodeSZ(s string) []byte { return appendSZ(make([]byte, 0, 2*len(s)+2), s) }

func appendSZ(b []byte, s string) []byte {
	le := binary.LittleEndian
	for i := 0; i < len(s); {
		r, n := utf8.DecodeRuneInString(s[i:])
		if r == utf8.RuneError && n == 1 {
			if u, ok := regname.LoneSurrogate(s[i:]); ok {
				b = le.AppendUint16(b, u)
				i += 3
				continue
			}
		}
		i += n
		if r > 0xffff {
			hi, lo := utf16.EncodeRune(r)
			b = le.AppendUint16(b, uint16(hi))
			r = lo
		}
		b = le.AppendUint16(b, uint16(r))
	}
	return append(b, 0, 0)
}

// DecodeSZ reads a REG_SZ up to the first NUL or its end.
func DecodeSZ(data []byte) string {
	s, _ := cutSZ(data)
	return s
}

// cutSZ reads up to a NUL and gives what follows it.
func cutSZ(data []byte) (s string, rest []byte) {
	b := make([]byte, 0, len(data)/2)
	for len(data) >= 2 {
		r := rune(binary.LittleEndian.Uint16(data))
		data = data[2:]
		if r == 0 {
			return string(b), data
		}
		if utf16.IsSurrogate(r) {
			pair := utf8.RuneError
			if len(data) >= 2 {
				pair = utf16.DecodeRune(r, rune(binary.LittleEndian.Uint16(data)))
			}
			if pair == utf8.RuneError { // generalized UTF-8
				b = append(b, 0xe0|byte(r>>12), 0x80|byte(r>>6)&0x3f, 0x80|byte(r)&0x3f)
				continue
			}
			r, data = pair, data[2:]
		}
		b = utf8.AppendRune(b, r)
	}
	return string(b), nil
}

// EncodeMultiSZ returns the data of a REG_MULTI_SZ. Empty strings cannot be in one and are left
// out.
func EncodeMultiSZ(list []string) []byte {
	var b []byte
	for _, s := range list {
		if s != "" {
			b = appendSZ(b, s)
		}
	}
	return append(b, 0, 0)
}

// DecodeMultiSZ reads a REG_MULTI_SZ up to the first empty string or its end.
func DecodeMultiSZ(data []byte) []string {
	var list []string
	for len(data) >= 2 {
		var s string
		if s, data = cutSZ(data); s == "" {
			break
		}
		list = append(list, s)
	}
	return list
}

// EncodeDWord returns the data of a REG_DWORD.
func EncodeDWord(v uint32) []byte { return binary.LittleEndian.AppendUint32(nil, v) }

// EncodeValue returns the registry type and data for a Go value. It returns TypeNone and nil for an
// unsupported type, and nil data in no other case.
func EncodeValue(v any) (ValueType, []byte) {
	switch v := v.(type) {
	case string:
		return TypeSZ, EncodeSZ(v)
	case []string:
		return TypeMultiSZ, EncodeMultiSZ(v)
	case uint32:
		return TypeDWord, EncodeDWord(v)
	case int32:
		return TypeDWord, EncodeDWord(uint32(v))
	case uint64:
		return TypeQWord, binary.LittleEndian.AppendUint64(nil, v)
	case []byte:
		return TypeBinary, append([]byte{}, v...)
	}
	return TypeNone, nil
}

// typed returns the data of a value, or nil if it is absent or has none of the given types. A wrong
// type is not an error, because clients can write anything and the cluster must keep working.
func (tx *Tx) typed(id KeyID, name string, types ...ValueType) ([]byte, error) {
	v, err := tx.Value(id, name)
	if errors.Is(err, ErrNotFound) || err == nil && !slices.Contains(types, v.Type) {
		return nil, nil
	}
	return v.Data, err
}

// String reads a REG_SZ or REG_EXPAND_SZ value. It returns "" if the value is absent or of another
// type.
func (tx *Tx) String(id KeyID, name string) (string, error) {
	data, err := tx.typed(id, name, TypeSZ, TypeExpandSZ)
	return DecodeSZ(data), err
}

// DWord reads a REG_DWORD value. It returns def if the value is absent or of another type.
func (tx *Tx) DWord(id KeyID, name string, def uint32) (uint32, error) {
	data, err := tx.typed(id, name, TypeDWord)
	if err != nil || len(data) != 4 {
		return def, err
	}
	return binary.LittleEndian.Uint32(data), nil
}

// Strings reads a REG_MULTI_SZ value. It returns nil if the value is absent or of another type.
func (tx *Tx) Strings(id KeyID, name string) ([]string, error) {
	data, err := tx.typed(id, name, TypeMultiSZ)
	return DecodeMultiSZ(data), err
}

// SetString writes a REG_SZ value.
func (tx *Tx) SetString(id KeyID, name, s string) error {
	return tx.SetValue(id, name, TypeSZ, EncodeSZ(s))
}

// SetDWord writes a REG_DWORD value.
func (tx *Tx) SetDWord(id KeyID, name string, v uint32) error {
	return tx.SetValue(id, name, TypeDWord, EncodeDWord(v))
}

// SetStrings writes a REG_MULTI_SZ value.
func (tx *Tx) SetStrings(id KeyID, name string, list []string) error {
	return tx.SetValue(id, name, TypeMultiSZ, EncodeMultiSZ(list))
}
