# Clang 22 and its linker, with the C++ library of the g++ in PATH. By itself, Clang finds only a GCC below /usr.
set(CMAKE_C_COMPILER clang-22)
set(CMAKE_CXX_COMPILER clang++-22)
set(CMAKE_LINKER_TYPE LLD)
execute_process(COMMAND g++ -print-libgcc-file-name OUTPUT_VARIABLE libgcc COMMAND_ERROR_IS_FATAL ANY)
cmake_path(REMOVE_FILENAME libgcc)
cmake_path(NORMAL_PATH libgcc)
set(CMAKE_C_FLAGS_INIT --gcc-install-dir=${libgcc})
set(CMAKE_CXX_FLAGS_INIT ${CMAKE_C_FLAGS_INIT})
