#pragma once
// The libraries are compiled with hidden visibility, and export only what has KLAMM_EXPORT:
// - functions that a library defines, and classes with such methods;
// - exceptions and interfaces, so that `catch` and dynamic_cast see one type in all libraries. A template also needs it
//   on the types of its arguments.
// Other inline code needs none, because nothing depends on a single copy of its static variables.

#define KLAMM_EXPORT [[gnu::visibility("default")]]
