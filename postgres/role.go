package postgres

import "maps"

// The roles for which a server may have settings of its own.
const (
	RolePrimary       = "primary"
	RoleReplica       = "replica"
	RoleStandbyLeader = "standby_leader" // of a standby cluster: it follows the primary of another one
)

// RoleSettings override the other settings while a server has a role.
type RoleSettings struct {
	Parameters   map[string]string `json:",omitempty"` // each overrides the common value
	RecoveryConf map[string]string `json:",omitempty"`
	HBA          []string          `json:",omitempty"` // if not empty, replaces all common lines
	Ident        []string          `json:",omitempty"`
}

// Given reports whether r has any settings.
func (r RoleSettings) Given() bool {
	return len(r.Parameters)+len(r.RecoveryConf)+len(r.HBA)+len(r.Ident) > 0
}

// As returns the settings for a server of that role.
func (s Settings) As(role string) Settings {
	own := s.Roles[role]
	s.Roles = nil
	over := func(all, own map[string]string) map[string]string {
		if len(own) == 0 {
			return all
		}
		merged := maps.Clone(all)
		if merged == nil {
			merged = map[string]string{}
		}
		maps.Copy(merged, own)
		return merged
	}
	s.Parameters, s.RecoveryConf = over(s.Parameters, own.Parameters), over(s.RecoveryConf, own.RecoveryConf)
	if len(own.HBA) > 0 {
		s.HBA = own.HBA
	}
	if len(own.Ident) > 0 {
		s.Ident = own.Ident
	}
	return s
}

// Parameter returns the value of a setting for a server of that role, or "" if it is not set.
func (s *Settings) Parameter(role, name string) string {
	if v, ok := s.Roles[role].Parameters[name]; ok {
		return v
	}
	return s.Parameters[name]
}
