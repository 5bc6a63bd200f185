package finding

// ProgramReplaced is the kind of an agent whose program was upgraded. [Catalog] describes it.
const ProgramReplaced Kind = "program-replaced"

var programEntries = []Entry{
	{
		ProgramReplaced, Info,
		"The agent's program file was replaced, and the agent still runs the old one.",
		"move it to the new program with tanistctl reexec; its server keeps running",
	},
}
