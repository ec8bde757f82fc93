package testnode

import "testing"

func TestDatabasesAreSharedOnlyBetweenTests(t *testing.T) {
	var ids []string
	for range 2 {
		t.Run("one after the other", func(t *testing.T) { ids = append(ids, OpenDB(t).ClusterID()) })
	}
	if ids[0] != ids[1] {
		t.Errorf("each test has formed a cluster: %v", ids)
	}
	outer := OpenDB(t).ClusterID()
	t.Run("at the same time", func(t *testing.T) {
		if OpenDB(t).ClusterID() == outer {
			t.Error("two databases of one test are the same cluster")
		}
	})
}
