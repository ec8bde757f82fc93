package recorder

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/sd"
	"clusd/internal/api/recording"
	"clusd/opnums"
	"clusd/opnums/proplist"
)

// The functions of this file decode bytes of one format. They keep only what they have decoded,
// because the rest of a client's buffer may be old memory.

// opaque keeps only the size of data, and whether all its bytes are zero.
func opaque(data []byte) recording.Buffer {
	return recording.Buffer{Size: len(data), Withheld: slices.ContainsFunc(data, func(b byte) bool { return b != 0 })}
}

// harmlessBytes keeps all of data, which the caller knows to hold no secret.
func harmlessBytes(data []byte) recording.Buffer {
	if len(data) == 4 || len(data) == 8 {
		return number(data)
	}
	return recording.Buffer{Size: len(data), Hex: hex.EncodeToString(bytes.TrimRight(data, "\x00"))}
}

// smallStruct keeps an input that should be a few numbers.
func smallStruct(data []byte) recording.Buffer {
	const maxSize = 16
	if len(data) > maxSize {
		return opaque(data)
	}
	return harmlessBytes(data)
}

// number decodes at most 8 bytes.
func number(data []byte) recording.Buffer {
	var padded [8]byte
	copy(padded[:], data)
	return recording.Buffer{Size: len(data), Number: new(binary.LittleEndian.Uint64(padded[:]))}
}

// oneText decodes a string that is harmless.
func oneText(data []byte) recording.Buffer {
	text, n := proplist.Text(data)
	if n == 0 {
		return opaque(data)
	}
	return recording.Buffer{Size: len(data), Text: []string{text}}
}

// texts decodes a string, or a list of strings, that is harmless.
func texts(data []byte) recording.Buffer {
	b := recording.Buffer{Size: len(data)}
	for {
		text, n := proplist.Text(data)
		if text == "" || n == 0 {
			return b
		}
		b.Text, data = append(b.Text, text), data[n:]
	}
}

// namedText decodes the strings of a value, if its name and its content are harmless.
func namedText(name string, data []byte, decode func([]byte) recording.Buffer) recording.Buffer {
	b := decode(data)
	if len(b.Text) == 0 || slices.ContainsFunc(b.Text, func(text string) bool { return showValue(name, text) != text }) {
		return opaque(data)
	}
	return b
}

// namedNumber decodes the number of a value, if it has the given size and its name is harmless.
func namedNumber(name string, data []byte, size int) recording.Buffer {
	if len(data) != size || !showsNumber(name) {
		return opaque(data)
	}
	return number(data)
}

// descriptor decodes a security descriptor.
func descriptor(data []byte) recording.Buffer {
	d, err := sd.Parse(data)
	if err != nil {
		return opaque(data)
	}
	text, err := d.SDDL()
	if err != nil {
		return opaque(data)
	}
	return recording.Buffer{Size: len(data), SDDL: text}
}

// registryValue decodes the data of a registry value.
func registryValue(name string, t registry.ValueType, data []byte) recording.Buffer {
	switch t { //nolint:exhaustive // the other types are opaque
	case registry.TypeDWord:
		return namedNumber(name, data, 4)
	case registry.TypeQWord:
		return namedNumber(name, data, 8)
	case registry.TypeSZ, registry.TypeExpandSZ:
		return namedText(name, data, oneText)
	case registry.TypeMultiSZ:
		return namedText(name, data, texts)
	}
	return opaque(data)
}

// propertyValue decodes one value of a property. The syntaxes of secrets are opaque.
func propertyValue(name string, v proplist.Value) recording.Buffer {
	switch v.Syntax { //nolint:exhaustive // see below
	case proplist.SyntaxSZ, proplist.SyntaxExpandSZ, proplist.SyntaxExpandedSZ:
		return namedText(name, v.Data, oneText)
	case proplist.SyntaxMultiSZ:
		return namedText(name, v.Data, texts)
	case proplist.SyntaxSecurity:
		return descriptor(v.Data)
	}
	if size := v.Syntax.Size(); size > 0 {
		return namedNumber(name, v.Data, size)
	}
	return opaque(v.Data)
}

// propertyList decodes a property list. Anything else is opaque.
func propertyList(data []byte) recording.Buffer {
	list, err := proplist.Parse(data)
	if err != nil || len(list) == 0 {
		return opaque(data)
	}
	b := recording.Buffer{Size: len(data)}
	for _, p := range list {
		name := p.Name
		for _, v := range p.Values {
			b.Properties = append(b.Properties, recording.Property{Name: name, Syntax: uint32(v.Syntax), Buffer: propertyValue(p.Name, v)})
			name = ""
		}
	}
	return b
}

// batch decodes a batch of registry commands, or its result.
func batch(data []byte) recording.Buffer {
	commands, err := opnums.ParseBatch(data)
	if err != nil || len(commands) == 0 {
		return opaque(data)
	}
	b := recording.Buffer{Size: len(data)}
	for _, c := range commands {
		value := registryValue(c.Name, registry.ValueType(c.ValueType), c.Data)
		b.Batch = append(b.Batch, recording.Command{Command: uint32(c.Type), Name: c.Name, Type: c.ValueType, Buffer: value})
	}
	return b
}
