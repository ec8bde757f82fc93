package svcctl

import "clusd/msrpc/ndr"

// This file defines the requests and responses, with fields in wire order and the return value
// last. Package ndr documents the tags. Sizes are in bytes.

// SCHandle is a context handle of the manager or of a service ([MS-SCMR] 2.2.4).
type SCHandle ndr.Handle

// ServiceStatus is a SERVICE_STATUS ([MS-SCMR] 2.2.47).
type ServiceStatus struct {
	Type, State, Accepted       uint32
	ExitCode, SpecificExitCode  uint32
	CheckPoint, WaitMillisecond uint32
}

// ServiceConfig is a QUERY_SERVICE_CONFIGW ([MS-SCMR] 2.2.15).
type ServiceConfig struct {
	Type, StartType, ErrorControl uint32
	Path                          string `ndr:"unique"`
	LoadOrderGroup                string `ndr:"unique"`
	Tag                           uint32
	Dependencies                  string `ndr:"unique"`
	Account                       string `ndr:"unique"`
	DisplayName                   string `ndr:"unique"`
}

// HandleIn is the request of methods whose only argument is a handle.
type HandleIn struct {
	Object SCHandle
}

// CloseOut is the response of RCloseServiceHandle, opnum 0 ([MS-SCMR] 3.1.4.1).
type CloseOut struct {
	Object SCHandle
	Status uint32
}

// ControlIn is the request of RControlService, opnum 1 ([MS-SCMR] 3.1.4.2).
type ControlIn struct {
	Service SCHandle
	Control uint32
}

// StatusOut is the response of RControlService and of RQueryServiceStatus, opnum 6 ([MS-SCMR]
// 3.1.4.7).
type StatusOut struct {
	Service ServiceStatus
	Status  uint32
}

// BufferOut is the response of methods that fill a buffer. The whole buffer is sent.
type BufferOut struct {
	Buffer     []byte `ndr:"size=BufferSize"`
	BufferSize uint32 `ndr:"-"`
	Needed     uint32
	Status     uint32
}

// LevelIn is the request of RQueryServiceObjectSecurity, opnum 4 ([MS-SCMR] 3.1.4.5),
// RQueryServiceConfig2W, opnum 39 (3.1.4.37), and RQueryServiceStatusEx, opnum 40 (3.1.4.38). For
// opnum 4, Level selects the parts of the descriptor.
type LevelIn struct {
	Object     SCHandle
	Level      uint32
	BufferSize uint32
}

// EnumDependentIn is the request of REnumDependentServicesW, opnum 13 ([MS-SCMR] 3.1.4.13).
type EnumDependentIn struct {
	Service    SCHandle
	State      uint32
	BufferSize uint32
}

// EnumDependentOut is the response of REnumDependentServicesW.
type EnumDependentOut struct {
	Buffer     []byte `ndr:"size=BufferSize"`
	BufferSize uint32 `ndr:"-"`
	Needed     uint32
	Returned   uint32
	Status     uint32
}

// EnumIn is the request of REnumServicesStatusW, opnum 14 ([MS-SCMR] 3.1.4.14).
type EnumIn struct {
	Manager     SCHandle
	Type, State uint32
	BufferSize  uint32
	Resume      *uint32 `ndr:"unique"`
}

// EnumOut is the response of REnumServicesStatusW and REnumServicesStatusExW.
type EnumOut struct {
	Buffer     []byte `ndr:"size=BufferSize"`
	BufferSize uint32 `ndr:"-"`
	Needed     uint32
	Returned   uint32
	Resume     *uint32 `ndr:"unique"`
	Status     uint32
}

// EnumExIn is the request of REnumServicesStatusExW, opnum 42 ([MS-SCMR] 3.1.4.40).
type EnumExIn struct {
	Manager     SCHandle
	Level       uint32
	Type, State uint32
	BufferSize  uint32
	Resume      *uint32 `ndr:"unique"`
	Group       *string `ndr:"unique"`
}

// OpenManagerIn is the request of ROpenSCManagerW, opnum 15 ([MS-SCMR] 3.1.4.15).
type OpenManagerIn struct {
	Machine  *string `ndr:"unique"`
	Database *string `ndr:"unique"`
	Access   uint32
}

// OpenManager2In is the request of ROpenSCManager2, opnum 64 ([MS-SCMR] 3.1.4.50).
type OpenManager2In struct {
	Database *string `ndr:"unique"`
	Access   uint32
}

// OpenServiceIn is the request of ROpenServiceW, opnum 16 ([MS-SCMR] 3.1.4.16).
type OpenServiceIn struct {
	Manager SCHandle
	Name    string
	Access  uint32
}

// OpenOut is the response of methods that open a handle.
type OpenOut struct {
	Object SCHandle
	Status uint32
}

// NameIn is the request of RGetServiceDisplayNameW, opnum 20 ([MS-SCMR] 3.1.4.20), and of
// RGetServiceKeyNameW, opnum 21 (3.1.4.21). Room is in UTF-16 units, without the NUL.
type NameIn struct {
	Manager SCHandle
	Name    string
	Room    uint32
}

// NameOut is the response to a NameIn. Length is the length of the name without its NUL, and is set
// even if the name does not fit.
type NameOut struct {
	Name   string `ndr:"size=Size"`
	Size   uint32 `ndr:"-"` // Length + 1
	Length uint32
	Status uint32
}

// ConfigIn is the request of RQueryServiceConfigW, opnum 17 ([MS-SCMR] 3.1.4.17).
type ConfigIn struct {
	Service    SCHandle
	BufferSize uint32
}

// ConfigOut is the response of RQueryServiceConfigW.
type ConfigOut struct {
	Config ServiceConfig
	Needed uint32
	Status uint32
}

// Argument is a STRING_PTRSW ([MS-SCMR] 2.2.51).
type Argument struct {
	Text *string `ndr:"unique"`
}

// StartIn is the request of RStartServiceW, opnum 19 ([MS-SCMR] 3.1.4.19).
type StartIn struct {
	Service   SCHandle
	Count     uint32
	Arguments []Argument `ndr:"unique,size=Count"`
}

// StartOut is the response of RStartServiceW.
type StartOut struct {
	Status uint32
}
