package hatest

import "github.com/tanist-ha/tanist/ha/internal/state"

// parseOlderConfig: TIME: since when /config has been one from before the last change of the
// cluster's role.
func parseOlderConfig(s *situationBuilder, w *wordScanner) {
	older := s.v.Settings
	older.StandbyCluster = !older.StandbyCluster
	s.v.Internal.OlderConfig = state.OlderConfig{
		Version: s.v.Store.Cluster.Config.Version, Since: w.time(), Settings: &older,
	}
}
