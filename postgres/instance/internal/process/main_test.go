package process

import (
	"os"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == fakePostmasterArg {
		os.Exit(runFakePostmaster())
	}
	goleak.VerifyTestMain(m)
}
