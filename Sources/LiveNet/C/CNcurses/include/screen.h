// A thin wrapper around ncurses, whose globals and macros Swift cannot use. There is one screen per
// process.
#pragma once
#include <ncurses.h>
#include <stdint.h>

// Returned by `screen_key` when no key is pending.
enum { SCREEN_NONE = -1 };

enum screen_style { SCREEN_PLAIN, SCREEN_BOLD, SCREEN_DIM, SCREEN_REVERSE };

// Takes over the terminal on standard input and output. Returns nonzero and changes nothing if that
// is impossible, for example with an unknown TERM or a terminal that cannot position the cursor.
// From then on, a crash also restores the terminal.
int screen_open(void);
// Restores the terminal.
void screen_close(void);
// Sets the terminal's new size. The next `screen_show` redraws everything.
void screen_resize(int rows, int columns);
// Returns the next key: a Unicode code point, or a negated ncurses key code (KEY_...).
int32_t screen_key(void);
// The width of a character in columns; -1 if it is not printable.
int screen_width(int32_t character);

// To draw a frame, call clear, then put for each string, then show.
void screen_clear(void);
void screen_put(int row, int column, enum screen_style style, const int32_t *text, int count);
// Displays the frame and positions the cursor; a negative row hides the cursor.
void screen_show(int cursor_row, int cursor_column);
