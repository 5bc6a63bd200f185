package document

import (
	"errors"
	"fmt"

	"github.com/tanist-ha/tanist/postgres"
)

// Mistyped finds the controlled settings (postgres.Controlled) with invalid values among the
// parameters of a dynamic configuration. It maps their names to the reason.
func Mistyped(parameters map[string]any) map[string]string {
	given := parameterTexts(parameters)
	reasons := map[string]string{}
	for _, c := range postgres.ControlledParameters() {
		if value, ok := given[c.Name]; ok && !c.Never {
			if _, err := c.Check(value); err != nil {
				reasons[c.Name] = err.Error()
			}
		}
	}
	if segments, ok := given["wal_keep_segments"]; ok && given["wal_keep_size"] == "" {
		if _, err := postgres.ControlledValues(map[string]string{"wal_keep_segments": segments}); err != nil {
			reasons["wal_keep_size"] = err.Error()
		}
	}
	return reasons
}

// CheckChange refuses a change of the dynamic configuration that mistypes a controlled setting. A
// mistake that is already in old does not block other changes, such as a pause.
func CheckChange(old, next []byte) error {
	known, reasons := Mistyped(parametersOf(old, "parameters")), Mistyped(parametersOf(next, "parameters"))
	var errs []error
	for _, name := range SortedKeys(reasons) {
		if reasons[name] != known[name] {
			errs = append(errs, fmt.Errorf("postgresql.parameters.%s", reasons[name]))
		}
	}
	return errors.Join(errs...)
}
