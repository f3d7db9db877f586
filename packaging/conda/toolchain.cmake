# ./dev uses this with a conda-forge environment. The system's headers and libraries belong to another glibc and libstdc++.
set(CMAKE_IGNORE_PREFIX_PATH / /usr /usr/local)
