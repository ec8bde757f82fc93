package types

import "clusd/internal/api/migration"

// Values of Retry for the orders of a migration. Only built-in types get such orders.
const (
	// RetryKept marks the Failure of an Offline that should have sent a guest away. The guest stays on
	// this node with its memory, so no Terminate follows.
	RetryKept Retry = "kept"
	// RetryUnspent marks the Failure of an Online that should have resumed a saved guest. No code of
	// the guest has run, and the saved memory is still valid.
	RetryUnspent Retry = "unspent"
)

// MigrationKeeper is an Env that passes Facts.Migration on to clusd.
type MigrationKeeper interface {
	// SetMigration sets Facts.Migration.
	SetMigration(f migration.Facts)
}

// SetMigration calls env.SetMigration, if env is a MigrationKeeper.
func SetMigration(env Env, f migration.Facts) {
	if keeper, ok := env.(MigrationKeeper); ok {
		keeper.SetMigration(f)
	}
}
