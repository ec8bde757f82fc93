// Package oracle tests the import and the planner against Pacemaker's scheduler.
//
// A seed gives a small CIB and an event. crm_simulate plans the event for the CIB, and
// failover.Step plans it for the imported manifest. docs/contributing/testing.md says what is compared.
package oracle
