# The toolchain of ./dev release dist: the compiler and the libraries of packaging/conda/dist.txt, and nothing from this system.
cmake_path(SET klamm_root NORMALIZE "${CMAKE_CURRENT_LIST_DIR}/../../")
set(klamm_conda "${klamm_root}build/env/dist")
set(klamm_third_party "${klamm_root}build/portable/third_party/prefix")

set(CMAKE_C_COMPILER "${klamm_conda}/bin/gcc")
set(CMAKE_CXX_COMPILER "${klamm_conda}/bin/g++")
execute_process(COMMAND "${CMAKE_C_COMPILER}" -dumpmachine OUTPUT_VARIABLE klamm_machine OUTPUT_STRIP_TRAILING_WHITESPACE)
foreach(klamm_tool ar nm ranlib strip)
  string(TOUPPER ${klamm_tool} klamm_name)
  set(CMAKE_${klamm_name} "${klamm_conda}/bin/${klamm_machine}-${klamm_tool}" CACHE FILEPATH "" FORCE)
endforeach()

set(CMAKE_PREFIX_PATH "${klamm_third_party}" "${klamm_conda}")
set(CMAKE_IGNORE_PREFIX_PATH /usr /usr/local /)
set(PKG_CONFIG_EXECUTABLE "${klamm_conda}/bin/pkg-config.bin" CACHE FILEPATH "")  # its wrapper would also search /usr
set(ENV{PKG_CONFIG_LIBDIR} "${klamm_conda}/lib/pkgconfig")
set(ENV{PKG_CONFIG_PATH} "")

# Before glibc 2.34, threads are a library of their own. All sources get the option, so that they share precompiled headers.
# The libraries of packaging/third_party need the hardening too, which klamm_layer.cmake gives only to Klamm.
set(CMAKE_C_FLAGS_INIT "-pthread -fstack-protector-strong -D_FORTIFY_SOURCE=2 \"-ffile-prefix-map=${klamm_root}=\"")
set(CMAKE_CXX_FLAGS_INIT "${CMAKE_C_FLAGS_INIT}")

# The programs carry libstdc++. std::format needs functions that old systems' libgcc_s lacks, and -lgcc takes just those from the
# static library. With -static-libgcc, pthread_cancel() would abort.
set(CMAKE_EXE_LINKER_FLAGS_INIT "-static-libstdc++ -Wl,--exclude-libs,ALL")
set(CMAKE_CXX_STANDARD_LIBRARIES_INIT -lgcc)
