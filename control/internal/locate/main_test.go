package locate

import (
	"os"
	"testing"

	"kith/internal/proctest"
)

func TestMain(m *testing.M) { os.Exit(proctest.Run(m)) }
