package cim

import (
	"errors"
	"fmt"
)

// Status is the kind of an error. Each has a CIM status code and a WBEM HRESULT.
type Status uint8

// The kinds of errors.
const (
	Failed Status = iota
	AccessDenied
	InvalidNamespace
	InvalidParameter
	InvalidClass
	NotFound
	NotSupported
	AlreadyExists
	NoSuchProperty
	TypeMismatch
	InvalidQueryLanguage
	InvalidQuery
	MethodNotAvailable // the class declares the method, but the server does not implement it
	MethodNotFound
	InvalidMethodParameters
	InvalidPath
	ReadOnly
	QuotaExceeded
	QueueOverflow // events were lost
)

var statuses = [...]struct {
	code, hresult uint32
	name          string
}{
	Failed:                  {1, 0x80041001, "WBEM_E_FAILED"},
	AccessDenied:            {2, 0x80041003, "WBEM_E_ACCESS_DENIED"},
	InvalidNamespace:        {3, 0x8004100E, "WBEM_E_INVALID_NAMESPACE"},
	InvalidParameter:        {4, 0x80041008, "WBEM_E_INVALID_PARAMETER"},
	InvalidClass:            {5, 0x80041010, "WBEM_E_INVALID_CLASS"},
	NotFound:                {6, 0x80041002, "WBEM_E_NOT_FOUND"},
	NotSupported:            {7, 0x8004100C, "WBEM_E_NOT_SUPPORTED"},
	AlreadyExists:           {11, 0x80041019, "WBEM_E_ALREADY_EXISTS"},
	NoSuchProperty:          {12, 0x80041031, "WBEM_E_INVALID_PROPERTY"},
	TypeMismatch:            {13, 0x80041005, "WBEM_E_TYPE_MISMATCH"},
	InvalidQueryLanguage:    {14, 0x80041018, "WBEM_E_INVALID_QUERY_TYPE"},
	InvalidQuery:            {15, 0x80041017, "WBEM_E_INVALID_QUERY"},
	MethodNotAvailable:      {16, 0x80041055, "WBEM_E_METHOD_NOT_IMPLEMENTED"},
	MethodNotFound:          {17, 0x8004102E, "WBEM_E_INVALID_METHOD"},
	InvalidMethodParameters: {4, 0x8004102F, "WBEM_E_INVALID_METHOD_PARAMETERS"},
	InvalidPath:             {4, 0x8004103A, "WBEM_E_INVALID_OBJECT_PATH"},
	ReadOnly:                {4, 0x80041023, "WBEM_E_READ_ONLY"},
	QuotaExceeded:           {27, 0x8004106C, "WBEM_E_QUOTA_VIOLATION"},
	QueueOverflow:           {27, 0x80041069, "WBEM_E_QUEUE_OVERFLOW"},
}

// Code returns the CIM status code (DMTF DSP0200), such as 6 for CIM_ERR_NOT_FOUND.
func (s Status) Code() uint32 { return statuses[s].code }

// HRESULT returns the WBEMSTATUS ([MS-WMI] 2.2.11).
func (s Status) HRESULT() uint32 { return statuses[s].hresult }

// String returns the name of the WBEMSTATUS.
func (s Status) String() string { return statuses[s].name }

// Error is the failure of an operation on a namespace.
type Error struct {
	Status  Status
	Win32   uint32 // the code that ClusAPI returns for the same failure, or 0
	Message string // one line for the user
	Err     error  // the cause, or nil
}

// Errorf returns an [*Error] with a formatted message. The verb %w sets its cause.
func Errorf(status Status, format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	return &Error{Status: status, Message: err.Error(), Err: errors.Unwrap(err)}
}

// AsError returns the [*Error] in the chain of err, or else one with the status Failed. It returns
// nil for nil.
func AsError(err error) *Error {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	return &Error{Status: Failed, Message: err.Error(), Err: err}
}

func (e *Error) Error() string { return e.Message }

func (e *Error) Unwrap() error { return e.Err }

// HRESULT returns the code for a WMI client. That is the status's code, or the Win32 code as an
// HRESULT if the status is only Failed.
func (e *Error) HRESULT() uint32 {
	if e.Status != Failed || e.Win32 == 0 {
		return e.Status.HRESULT()
	}
	if e.Win32 > 0xFFFF {
		return e.Win32
	}
	return 0x80070000 | e.Win32
}
