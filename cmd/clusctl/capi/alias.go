// Package capi forwards to the package clusd/opnums/client.
//
// Deprecated: use clusd/opnums/client.
package capi

import (
	"context"

	"clusd/opnums/client"
	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// Access is an alias.
//
// Deprecated: use [client.Access].
type Access = client.Access

// Action is an alias.
//
// Deprecated: use [client.Action].
type Action = client.Action

// Answer is an alias.
//
// Deprecated: use [client.Answer].
type Answer = client.Answer

// Class is an alias.
//
// Deprecated: use [client.Class].
type Class = client.Class

// Client is an alias.
//
// Deprecated: use [client.Client].
type Client = client.Client

// Command is an alias.
//
// Deprecated: use [client.Command].
type Command = client.Command

// Config is an alias.
//
// Deprecated: use [client.Config].
type Config = client.Config

// Decision is an alias.
//
// Deprecated: use [client.Decision].
type Decision = client.Decision

// Event is an alias.
//
// Deprecated: use [client.Event].
type Event = client.Event

// Explained is an alias.
//
// Deprecated: use [client.Explained].
type Explained = client.Explained

// Failure is an alias.
//
// Deprecated: use [client.Failure].
type Failure = client.Failure

// Key is an alias.
//
// Deprecated: use [client.Key].
type Key = client.Key

// NodeLog is an alias.
//
// Deprecated: use [client.NodeLog].
type NodeLog = client.NodeLog

// Object is an alias.
//
// Deprecated: use [client.Object].
type Object = client.Object

// Port is an alias.
//
// Deprecated: use [client.Port].
type Port = client.Port

// PortEvent is an alias.
//
// Deprecated: use [client.PortEvent].
type PortEvent = client.PortEvent

// Property is an alias.
//
// Deprecated: use [client.Property].
type Property = client.Property

// Question is an alias.
//
// Deprecated: use [client.Question].
type Question = client.Question

// Quorum is an alias.
//
// Deprecated: use [client.Quorum].
type Quorum = client.Quorum

// Reason is an alias.
//
// Deprecated: use [client.Reason].
type Reason = client.Reason

// Remarks is an alias.
//
// Deprecated: use [client.Remarks].
type Remarks = client.Remarks

// ResourceInfo is an alias.
//
// Deprecated: use [client.ResourceInfo].
type ResourceInfo = client.ResourceInfo

// Setting is an alias.
//
// Deprecated: use [client.Setting].
type Setting = client.Setting

// Status is an alias.
//
// Deprecated: use [client.Status].
type Status = client.Status

// Tickets is an alias.
//
// Deprecated: use [client.Tickets].
type Tickets = client.Tickets

// Tree is an alias.
//
// Deprecated: use [client.Tree].
type Tree = client.Tree

// Value is an alias.
//
// Deprecated: use [client.Value].
type Value = client.Value

// WhatRequest is an alias.
//
// Deprecated: use [client.WhatRequest].
type WhatRequest = client.WhatRequest

// Constants of the client.
//
// Deprecated: use the same names in package client.
const (
	AccessFull       = client.AccessFull
	AccessNone       = client.AccessNone
	AccessRead       = client.AccessRead
	BatchCreateKey   = client.BatchCreateKey
	BatchDeleteKey   = client.BatchDeleteKey
	BatchDeleteValue = client.BatchDeleteValue
	BatchSetValue    = client.BatchSetValue
	Busy             = client.Busy
	CheckVoterDown   = client.CheckVoterDown
	CheckVoterEvict  = client.CheckVoterEvict
	GetResourceType  = client.GetResourceType
	Later            = client.Later
	MoveQueue        = client.MoveQueue
	Pending          = client.Pending
	WithWitness      = client.WithWitness
)

// Object classes and errors of the client.
//
// Deprecated: use the same names in package client.
var (
	Clusters     = client.Clusters
	Groups       = client.Groups
	Interfaces   = client.Interfaces
	Networks     = client.Networks
	Nodes        = client.Nodes
	Resources    = client.Resources
	Types        = client.Types
	ErrNoTickets = client.ErrNoTickets
)

// Dial forwards to the client.
//
// Deprecated: use [client.Dial].
func Dial(ctx context.Context, cfg Config) (*Client, error) { return client.Dial(ctx, cfg) }

// EventNouns forwards to the client.
//
// Deprecated: use [client.EventNouns].
func EventNouns() []string { return client.EventNouns() }

// Exists forwards to the client.
//
// Deprecated: use [client.Exists].
func Exists(err error) bool { return client.Exists(err) }

// Explanations forwards to the client.
//
// Deprecated: use [client.Explanations].
func Explanations() []Explained { return client.Explanations() }

// Gone forwards to the client.
//
// Deprecated: use [client.Gone].
func Gone(err error) bool { return client.Gone(err) }

// Listed forwards to the client.
//
// Deprecated: use [client.Listed].
func Listed(r *wire.ResourceEnumEntry) (string, error) { return client.Listed(r) }

// LoadTickets forwards to the client.
//
// Deprecated: use [client.LoadTickets].
func LoadTickets(getenv func(string) string) (*Tickets, error) { return client.LoadTickets(getenv) }

// Lost forwards to the client.
//
// Deprecated: use [client.Lost].
func Lost(err error) bool { return client.Lost(err) }

// Meaning forwards to the client.
//
// Deprecated: use [client.Meaning].
func Meaning(class *Class, name string) string { return client.Meaning(class, name) }

// Refused forwards to the client.
//
// Deprecated: use [client.Refused].
func Refused(err error) bool { return client.Refused(err) }

// Sets forwards to the client.
//
// Deprecated: use [client.Sets].
func Sets(expression string, known []string) [][]string { return client.Sets(expression, known) }

// SyntaxOf forwards to the client.
//
// Deprecated: use [client.SyntaxOf].
func SyntaxOf(kind string) (proplist.Syntax, error) { return client.SyntaxOf(kind) }

// Unready forwards to the client.
//
// Deprecated: use [client.Unready].
func Unready(err error) bool { return client.Unready(err) }

// ValueOf forwards to the client.
//
// Deprecated: use [client.ValueOf].
func ValueOf(name, kind, text string) (*Value, error) { return client.ValueOf(name, kind, text) }
