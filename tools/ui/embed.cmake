# Writes the definition of findAsset() (assets.h) for the files in WEB to OUTPUT.
file(GLOB_RECURSE files RELATIVE ${WEB} ${WEB}/*)
set(code "#include \"ui/assets.h\"\n\nstd::string_view klamm::tools::ui::findAsset(std::string_view path) noexcept {\n")
foreach(file ${files})
  file(READ ${WEB}/${file} bytes HEX)
  string(REGEX REPLACE "(..)" "\\\\x\\1" bytes "${bytes}")
  string(APPEND code "  if (path == \"/${file}\") return \"${bytes}\";\n")
endforeach()
file(WRITE ${OUTPUT} "${code}  return {};\n}\n")
