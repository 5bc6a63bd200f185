package config

// hasUnsafePermissions is false: libpq does not check a key file's permissions on Windows.
func hasUnsafePermissions(string) bool { return false }
