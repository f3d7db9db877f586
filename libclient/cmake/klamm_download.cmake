# Downloads header libraries at pinned versions, for KLAMM_DOWNLOAD_HEADERS. As a script, it only fills a folder with the archives:
#   cmake -DKLAMM_ARCHIVE_DIR=folder -P libclient/cmake/klamm_download.cmake
#
# They are conda-forge's packages, whose addresses and contents never change. Only the headers are used, which suit every system.
set(klamm_archive_site https://conda.anaconda.org/conda-forge/linux-64)
set(klamm_archive_asio asio-1.36.0-hecca717_0 b7a0bfa9b721a489c7d5aac4511063a12a07a17712738024f48b6c349bcce214)
set(klamm_archive_json nlohmann_json-3.12.0-h54a6638_2 8f8b554c74b032b3e63a8828fb0ecc7ae4f5c5a6bd0afcf75423d5ff79290cb0)
set(klamm_archive_cli11 cli11-2.7.2-h54a6638_1 0520c8c4c7746e80ec53972a363e74cfc10914e0026432b32eb2ddf19f7c7ae8)
set(klamm_archive_xxhash xxhash-0.8.3-hec8ed23_1 540cf88e742b381244cbfdd2918cd5ed7523c1b0cc2945f3bb63620095c10e50)
set(klamm_archive_beast libboost-headers-1.91.0-ha770c72_0 a0c091d6d98fdee01d64af4c139ca3e58e23eb1fac5bb06eda2fd10fb98b5a4f)

# klamm_get_archive(NAME): sets `package` and `archive`. It downloads the archive unless KLAMM_ARCHIVE_DIR has it, with the right hash.
macro(klamm_get_archive name)
  list(GET klamm_archive_${name} 0 package)
  list(GET klamm_archive_${name} 1 pinned)
  set(archive ${KLAMM_ARCHIVE_DIR}/${package}.conda)
  message(STATUS "Klamm uses ${klamm_archive_site}/${package}.conda")
  file(DOWNLOAD ${klamm_archive_site}/${package}.conda ${archive} EXPECTED_HASH SHA256=${pinned} INACTIVITY_TIMEOUT 60)
endmacro()

# klamm_download(NAME): defines klamm_dep::NAME from its archive.
function(klamm_download name)
  klamm_get_archive(${name})
  set(folder ${PROJECT_BINARY_DIR}/headers/${package})
  if(NOT EXISTS ${folder})  # renamed last, so that an interrupted run leaves no partial headers
    set(part ${folder}.part)
    file(ARCHIVE_EXTRACT INPUT ${archive} DESTINATION ${part} PATTERNS pkg-*)
    file(ARCHIVE_EXTRACT INPUT ${part}/pkg-${package}.tar.zst DESTINATION ${part} PATTERNS include)
    file(RENAME ${part}/include ${folder})
    file(REMOVE_RECURSE ${part})
  endif()
  klamm_define(${name} ${folder} "")
  include_directories(BEFORE SYSTEM ${folder})  # another library's prefix may hold an older version
endfunction()

if(CMAKE_SCRIPT_MODE_FILE)
  if(NOT KLAMM_ARCHIVE_DIR)
    message(FATAL_ERROR "Put -DKLAMM_ARCHIVE_DIR=folder before -P.")
  endif()
  foreach(name asio json cli11 xxhash beast)
    klamm_get_archive(${name})
  endforeach()
endif()
