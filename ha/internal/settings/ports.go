package settings

// Parse turns the dynamic configuration (raw JSON of /config, nil if absent) and the local file
// into Settings. A value that cannot be used is replaced by its default and is reported in
// Settings.Notices; an error keeps everything that was in effect.
//
// TTL, LoopWait, RetryTimeout and HandoverTimeout of 0 stand for those of DefaultSettings.
type Parse func(raw []byte) (Settings, error)
