package embedetcd

import (
	"context"
	"testing"
	"testing/synctest"
)

// records is a name server that answers with its entries, and never for anything else.
type records map[string][]string

func (r records) LookupHost(ctx context.Context, name string) ([]string, error) {
	if answer, ok := r[name]; ok {
		return answer, nil
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

func (r records) LookupAddr(ctx context.Context, address string) ([]string, error) {
	return r.LookupHost(ctx, address)
}

// A lookup that gets no answer must not delay the proof by another one.
func TestIsNameOf(t *testing.T) {
	const source = "192.0.2.1"
	names := []string{"*.db.example", "a.example", "b.example"}
	for name, c := range map[string]struct {
		dns  records
		want bool
	}{
		"only the last name answers": {records{"b.example": {source}}, true},
		"only the address answers":   {records{source: {"x.example.", "a.example."}}, true},
		"a wildcard":                 {records{source: {"x.y.db.example."}}, true},
		"another host":               {records{source: {"c.example."}, "a.example": {"192.0.2.2"}}, false},
		"no answer":                  {records{}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), lookupTimeout)
				defer cancel()
				if got := isNameOf(ctx, c.dns, source, names); got != c.want || got && ctx.Err() != nil {
					t.Errorf("got %t, want %t without a wait (%v)", got, c.want, ctx.Err())
				}
			})
		})
	}
}
