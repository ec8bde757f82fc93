package mutants

import (
	"slices"

	"clusd/msrpc"
	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// ShapeMutants returns the mutants that the read-only comparison must detect. The Cases of each is
// a pattern for a line of its report.
func ShapeMutants() []Mutant { return slices.Concat(resultShapeMutants(), listShapeMutants()) }

// LetShapes installs ShapeMutants in a server's interfaces.
func LetShapes(interfaces []*msrpc.Interface) {
	all := map[string]Mutant{}
	for _, m := range ShapeMutants() {
		all[m.Name] = m
	}
	for _, i := range interfaces {
		i.Handler = &handler{i.Handler, all}
	}
}

// onGroupOutput builds a mutant that replaces the output of a group's control code.
func onGroupOutput(what string, code uint32, change func(data []byte) []byte) Mutant {
	return onResponse(what, func(in *wire.GroupControlIn, out *wire.GroupControlOut) {
		if in.ControlCode == code && out.Status == 0 {
			out.OutBuffer = change(slices.Clone(out.OutBuffer))
			out.BytesReturned = uint32(len(out.OutBuffer))
		}
	})
}

// editList returns a function that changes an encoded property list.
func editList(change func([]proplist.Property) []proplist.Property) func([]byte) []byte {
	return func(data []byte) []byte {
		list, err := proplist.Parse(data)
		if err != nil {
			return data
		}
		return proplist.Append(nil, change(list))
	}
}

func resultShapeMutants() []Mutant {
	const groupFlags, invalidFunction, notSupported, groupNotFound, fileNotFound = 0x03000009, 1, 50, 5013, 2
	return []Mutant{
		codes[wire.OpenGroupExIn](groupNotFound, fileNotFound).seen(`OpenGroupEx: the result is \S+ \(2\); clusd's is \S+ \(5013\)`),
		codes[wire.ResourceControlIn](invalidFunction, notSupported).seen(`GET_DNS_NAME: the result is \S+ \(50\); clusd's is \S+ \(1\)`),
		codes[wire.ResourceControlIn](invalidFunction, 0).seen(`GET_DNS_NAME: the result is success with 0 bytes; clusd's is \S+ \(1\)`),
		codes[wire.NodeControlIn](moreData, 0).seen(`GET_NAME without a buffer: the result is success .*; clusd's is \S+ \(234\)`),
		onResponse("a code is missing", func(in *wire.GroupControlIn, out *wire.GroupControlOut) {
			if in.ControlCode == groupFlags {
				*out = wire.GroupControlOut{OutBufferSize: in.OutBufferSize, Status: invalidFunction}
			}
		}).seen(`GET_FLAGS: the result is \S+ \(1\); clusd's is success`),
		of[wire.CreateEnumExIn]("the method is missing", func(*wire.Method, *msrpc.Call, serve) error {
			return msrpc.FaultOpRange
		}).seen(`CreateEnumEx 0x1: the result is rpc fault 0x1c010002`),
		of[wire.GetNodeStateIn]("a short response", func(*wire.Method, *msrpc.Call, serve) error {
			return nil
		}).seen(`GetNodeState: the result is a response that cannot be decoded`),
		onResponse("no required size", func(_ *wire.NetworkControlIn, out *wire.NetworkControlOut) {
			out.Required = 0
		}).seen(`GET_ID without a buffer: the output is no required size`),
		onResponse("a null list", func(_ *wire.CreateResEnumIn, out *wire.CreateResEnumOut) {
			out.Enum = nil
		}).seen(`CreateResEnum 0x2: the output is null Enum`),
		onResponse("entries without a type", func(_ *wire.CreateNetworkEnumIn, out *wire.CreateNetworkEnumOut) {
			out.Enum.Entries[0].Type = 0
		}).seen(`CreateNetworkEnum 0x1: the output is entries of another type`),
		onResponse("more access", func(_ *wire.OpenNodeExIn, out *wire.OpenNodeExOut) {
			out.GrantedAccess = 3
		}).seen(`OpenNodeEx: the output is granted access 0x3;`),
		onGroupOutput("flags in two bytes", groupFlags, func(b []byte) []byte {
			return b[:2]
		}).seen(`GET_FLAGS: the output is 2 bytes; clusd's is 4 bytes`),
		onGroupOutput("no terminator", groupName, func(b []byte) []byte {
			return b[:len(b)-2]
		}).seen(`GET_NAME: the output is a string without a terminator`),
	}
}

func listShapeMutants() []Mutant {
	const groupFormats, groupPrivateReadOnly, resourcePrivate = 0x03000065, 0x0300007d, 0x01000081
	type list = []proplist.Property
	named := func(name string) func(proplist.Property) bool {
		return func(p proplist.Property) bool { return p.Name == name }
	}
	common := func(what string, change func(l list, priority int) list) Mutant {
		return onGroupOutput(what, groupProperties, editList(func(l list) list {
			return change(l, slices.IndexFunc(l, named("Priority")))
		}))
	}
	return []Mutant{
		common("a property is missing", func(l list, i int) list {
			return slices.Delete(l, i, i+1)
		}).seen(`GET_COMMON_PROPERTIES: only clusd has Priority \(DWORD\)`),
		common("one more property", func(l list, i int) list {
			return slices.Insert(l, i+1, proplist.One("Novelty", proplist.SyntaxULarge, make([]byte, 8)))
		}).seen(`GET_COMMON_PROPERTIES: only the server has Novelty \(ULARGE_INTEGER\), after Priority`),
		common("another type", func(l list, i int) list {
			l[i].Values[0].Syntax = proplist.SyntaxLong
			return l
		}).seen(`the type of Priority is LONG; clusd's is DWORD`),
		common("an unknown type", func(l list, i int) list {
			l[i].Values[0].Syntax = 0x0001000e
			return l
		}).seen(`the type of Priority is 0x0001000e; clusd's is DWORD`),
		common("another order", func(l list, i int) list {
			l[0], l[i] = l[i], l[0]
			return l
		}).seen(`GET_COMMON_PROPERTIES: the order is Priority, `),
		onGroupOutput("no last end mark", groupProperties, func(b []byte) []byte {
			return b[:len(b)-4]
		}).seen(`GET_COMMON_PROPERTIES: the rest after the data is 0 bytes; clusd's is 4 bytes`),
		onGroupOutput("half a list", groupProperties, func(b []byte) []byte {
			return b[:len(b)/2]
		}).seen(`GET_COMMON_PROPERTIES: the output is a malformed property list`),
		onGroupOutput("a longer empty list", groupPrivateReadOnly, func([]byte) []byte {
			return make([]byte, 8)
		}).seen(`GET_RO_PRIVATE_PROPERTIES: the empty list is 8 bytes`),
		onGroupOutput("one more name", groupNames, func(b []byte) []byte {
			return append(proplist.AppendText(nil, "Novelty"), b...)
		}).seen(`ENUM_COMMON_PROPERTIES: only the server has Novelty, as the first`),
		onGroupOutput("another format", groupFormats, editList(func(l list) list {
			l[slices.IndexFunc(l, named("Priority"))].Values[0].Data = proplist.SyntaxSZ.FormatWord()
			return l
		})).seen(`GET_COMMON_PROPERTY_FMTS: the type of Priority is SZ; clusd's is DWORD`),
		onResponse("a private property is missing", func(in *wire.ResourceControlIn, out *wire.ResourceControlOut) {
			if in.ControlCode == resourcePrivate {
				out.OutBuffer = editList(func(l list) list { return slices.DeleteFunc(l, named("CommandLine")) })(out.OutBuffer)
				out.BytesReturned = uint32(len(out.OutBuffer))
			}
		}).seen(`GET_PRIVATE_PROPERTIES: only clusd has CommandLine \(SZ\)`),
	}
}
