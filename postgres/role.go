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
	Parameters   map[string]string `json:",omitempty"` // each in the place of the one for all roles
	RecoveryConf map[string]string `json:",omitempty"`
	HBA          []string          `json:",omitempty"` // in the place of all lines; empty: those stay
	Ident        []string          `json:",omitempty"`
}

// Given reports whether there are any.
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

// Parameter is the value that a server of that role is given; "": none.
func (s *Settings) Parameter(role, name string) string {
	if v, ok := s.Roles[role].Parameters[name]; ok {
		return v
	}
	return s.Parameters[name]
}
