"""The base of the generated module _c, which calls the C library through ctypes, without the GIL."""

import ctypes
from typing import Any, TypeAlias

from . import _native

Pointer: TypeAlias = object  # None, an address, bytes, a Handle, a struct or an array; ctypes checks which
_library = ctypes.CDLL(_native.__file__)  # also finds the symbols of the libraries that it links


class Sized(ctypes.Structure):
    """A struct that starts with struct_size."""

    __slots__ = ()

    def __init__(self, **fields: object) -> None:
        super().__init__(struct_size=ctypes.sizeof(self), **fields)


def infallible(name: str, result: Any, *parameters: Any) -> Any:
    """Declares a function that cannot fail."""
    function = _library[name]
    function.restype, function.argtypes = result, parameters
    return function


def raising(name: str, *parameters: Any) -> Any:
    """Declares a function that takes a klamm_error_t** after these parameters. The result raises that error."""
    function = infallible(name, ctypes.c_int32, *parameters, ctypes.c_void_p)

    def call(*arguments: object) -> None:
        if len(arguments) != len(parameters):  # ctypes would pass on the extra ones
            raise TypeError(f"{name}() takes {len(parameters)} arguments, not {len(arguments)}")
        error = ctypes.c_void_p()
        if function(*arguments, ctypes.byref(error)):
            try:
                raise _native.exception_at(error.value or 0)
            finally:
                _library.klamm_error_free(error)

    setattr(call, "argtypes", parameters)
    return call
