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

// Types of the client.
//
// Deprecated: use the same names in package client.
type (
	Access       = client.Access
	Action       = client.Action
	Answer       = client.Answer
	Class        = client.Class
	Client       = client.Client
	Command      = client.Command
	Config       = client.Config
	Decision     = client.Decision
	Event        = client.Event
	Explained    = client.Explained
	Failure      = client.Failure
	Key          = client.Key
	NodeLog      = client.NodeLog
	Object       = client.Object
	Port         = client.Port
	PortEvent    = client.PortEvent
	Property     = client.Property
	Question     = client.Question
	Quorum       = client.Quorum
	Reason       = client.Reason
	Remarks      = client.Remarks
	ResourceInfo = client.ResourceInfo
	Setting      = client.Setting
	Status       = client.Status
	Tickets      = client.Tickets
	Tree         = client.Tree
	Value        = client.Value
	WhatRequest  = client.WhatRequest
)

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

// Deprecated: use [client.Dial].
func Dial(ctx context.Context, cfg Config) (*Client, error) { return client.Dial(ctx, cfg) }

// Deprecated: use [client.EventNouns].
func EventNouns() []string { return client.EventNouns() }

// Deprecated: use [client.Exists].
func Exists(err error) bool { return client.Exists(err) }

// Deprecated: use [client.Explanations].
func Explanations() []Explained { return client.Explanations() }

// Deprecated: use [client.Gone].
func Gone(err error) bool { return client.Gone(err) }

// Deprecated: use [client.Listed].
func Listed(r *wire.ResourceEnumEntry) (string, error) { return client.Listed(r) }

// Deprecated: use [client.LoadTickets].
func LoadTickets(getenv func(string) string) (*Tickets, error) { return client.LoadTickets(getenv) }

// Deprecated: use [client.Lost].
func Lost(err error) bool { return client.Lost(err) }

// Deprecated: use [client.Meaning].
func Meaning(class *Class, name string) string { return client.Meaning(class, name) }

// Deprecated: use [client.Refused].
func Refused(err error) bool { return client.Refused(err) }

// Deprecated: use [client.Sets].
func Sets(expression string, known []string) [][]string { return client.Sets(expression, known) }

// Deprecated: use [client.SyntaxOf].
func SyntaxOf(kind string) (proplist.Syntax, error) { return client.SyntaxOf(kind) }

// Deprecated: use [client.Unready].
func Unready(err error) bool { return client.Unready(err) }

// Deprecated: use [client.ValueOf].
func ValueOf(name, kind, text string) (*Value, error) { return client.ValueOf(name, kind, text) }
