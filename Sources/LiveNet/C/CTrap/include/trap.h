// Writes `note` to standard error if the calling thread traps before `trap_note_end`. The trap then
// takes its usual course. `note` must stay valid until then.
void trap_note_begin(const char *note);
void trap_note_end(void);
