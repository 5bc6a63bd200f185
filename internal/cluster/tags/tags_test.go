package tags

import "testing"

func TestRank(t *testing.T) {
	never := Rank{Never: true}
	for _, tt := range []struct {
		flag, priority any
		want           Rank
	}{
		{nil, nil, Rank{Priority: 1}},
		{nil, 2, Rank{Priority: 2}},
		{nil, int64(2), Rank{Priority: 2}},
		{nil, uint8(2), Rank{Priority: 2}},
		{nil, 2.0, Rank{Priority: 2}},
		{nil, "2", Rank{Priority: 2}},
		{nil, " 0x10 ", Rank{Priority: 16}},
		{nil, "high", Rank{Priority: 1}},
		{nil, "0", never},
		{nil, -1.0, never},
		{true, "2", never},
		{"yes", nil, never},
		{1.0, nil, never},
		{"off", nil, Rank{Priority: 1}},
		{false, "0", Rank{}},
		{false, -3, Rank{}},
	} {
		failover := Failover(map[string]any{"nofailover": tt.flag, "failover_priority": tt.priority})
		sync := Sync(map[string]any{"nosync": tt.flag, "sync_priority": tt.priority})
		if failover != tt.want || sync != tt.want {
			t.Errorf("%#v and %#v: %+v and %+v, want %+v", tt.flag, tt.priority, failover, sync, tt.want)
		}
	}
}
