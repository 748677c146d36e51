cmake_minimum_required(VERSION 4.4)
project(till LANGUAGES CXX)

find_package(syntropy REQUIRED)

add_executable(till main.cc)
target_link_libraries(till PRIVATE syntropy::syntropy)
