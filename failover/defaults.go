package failover

// DefaultCluster returns a cluster configuration with every property at its default.
func DefaultCluster() ClusterConfig {
	return ClusterConfig{
		QuarantineThreshold: 3, QuarantineDuration: 7200, GroupDependencyTimeout: 600, GroupWaitDelay: 120, ShutdownTimeout: 20,
		DrainOnShutdown: true,
	}
}

// DefaultGroup returns a group configuration with every property at its default.
func DefaultGroup() GroupConfig {
	return GroupConfig{
		Priority: 2000, FailoverThreshold: Infinite, FailoverPeriod: 6, FailbackWindowStart: Infinite, FailbackWindowEnd: Infinite,
		DefaultOwner: Infinite,
	}
}

// DefaultResource returns a resource configuration with every property at its default. The resource
// type may override PendingTimeout.
func DefaultResource() ResourceConfig {
	return ResourceConfig{
		RestartAction: 2, RestartThreshold: 1, RestartPeriod: 900_000, RestartDelay: 500, RetryPeriodOnFailure: 3_600_000,
		PendingTimeout: 180_000, EmbeddedFailureAction: 2,
	}
}

// DefaultSet returns a group set configuration with every property at its default.
func DefaultSet() SetConfig {
	return SetConfig{StartupSetting: 1, StartupCount: Infinite, StartupDelay: 20}
}
