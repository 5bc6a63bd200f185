package hba

import (
	"strings"
	"testing"
)

func TestRejectsReplication(t *testing.T) {
	for rules, want := range map[string]bool{
		``: false,
		`local replication all peer; host all all all md5`:                  true,
		`host "replication" all all md5`:                                    true,
		`host all,replication all all md5`:                                  false,
		`host replication r 10.0.0.0 255.0.0.0 md5`:                         false,
		`host replication all all reject; hostssl replication r all md5`:    true,
		`hostssl replication all all reject; hostssl replication r all md5`: true,
		`hostnossl replication all all reject; host replication r all md5`:  false,
		`host replication app all reject; host replication r all md5`:       false,
		`host all all all reject; host replication r all md5`:               false,
		`host @databases all all md5`:                                       false,
		`include more.conf`:                                                 false,
		`host all`:                                                          false,
	} {
		if RejectsReplication(strings.Split(rules, ";")) != want {
			t.Errorf("%s: want %v", rules, want)
		}
	}
}
