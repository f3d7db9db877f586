# Klamm's overlay port for vcpkg. It takes the sources from this clone; docs/guide/install.md shows how to use it.
file(REAL_PATH "${CURRENT_PORT_DIR}" port)
cmake_path(SET SOURCE_PATH NORMALIZE "${port}/../../..")
if(NOT EXISTS "${SOURCE_PATH}/libclient")
  message(FATAL_ERROR "This port builds the clone of Klamm that contains it. Add the clone's packaging/vcpkg to the overlay ports instead of copying it.")
endif()

vcpkg_check_features(OUT_FEATURE_OPTIONS feature_options
                     FEATURES broker KLAMM_BUILD_BROKER serdes KLAMM_BUILD_SERDES kerberos KLAMM_WITH_GSSAPI)
vcpkg_find_acquire_program(PYTHON3)
vcpkg_cmake_configure(SOURCE_PATH "${SOURCE_PATH}"
  OPTIONS ${feature_options} "-DPython3_EXECUTABLE=${PYTHON3}"
          -DKLAMM_BUILD_TOOLS=OFF -DKLAMM_BUILD_BINDINGS=OFF -DKLAMM_BUILD_TESTS=OFF -DKLAMM_BUILD_EXAMPLES=OFF
          -DKLAMM_WITH_CJOSE=OFF  # vcpkg lacks it
          -DKLAMM_REQUIRE_FEATURES=ON)

vcpkg_cmake_install()
vcpkg_cmake_config_fixup(CONFIG_PATH lib/cmake/klamm)
vcpkg_fixup_pkgconfig()
file(REMOVE_RECURSE "${CURRENT_PACKAGES_DIR}/debug/include" "${CURRENT_PACKAGES_DIR}/debug/share" "${CURRENT_PACKAGES_DIR}/share/licenses")

file(INSTALL "${CURRENT_PORT_DIR}/usage" DESTINATION "${CURRENT_PACKAGES_DIR}/share/${PORT}")
vcpkg_install_copyright(FILE_LIST "${SOURCE_PATH}/LICENSE" "${SOURCE_PATH}/packaging/NOTICES.txt")
